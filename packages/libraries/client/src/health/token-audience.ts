/** Warns of OAuth listeners without an expected audience, for `barnabas doctor` and the console. */
import type { v1 } from '@barnabas/protocol';
import type { Finding } from './findings.js';

/** Returns a warning if the node accepts tokens for any audience. */
export function checkTokenAudience({ acceptsAnyAudience }: v1.DescribeSecurityResponse): readonly Finding[] {
  if (acceptsAnyAudience !== true) return [];
  return [
    {
      check: 'any-audience',
      severity: 'warning',
      text: 'OAuth tokens that were issued for other applications are accepted',
      advice: 'set sasl.oauthbearer.expected.audience on all brokers and gateways',
      items: [],
    },
  ];
}
