/** Console API for the audit log, which is read with the caller's permissions. */
import { readAuditEvents } from '@barnabas/client/internals';
import type { Change, Page } from '../pages.js';

const OUTCOMES = [
  'success',
  'unchanged',
  'partial',
  'failure',
  'unknown',
  'denied',
  'would-be-denied',
  'omitted',
] as const;

export const pages: Readonly<Record<string, Page>> = {
  audit: async ({ client }, parameters) =>
    readAuditEvents(client, {
      principal: parameters.optional('principal'),
      action: parameters.optional('action'),
      resource: parameters.optional('resource'),
      outcome: parameters.optional('outcome') === undefined ? undefined : parameters.oneOf('outcome', OUTCOMES),
      sinceMs: parameters.optionalTime('since'),
      untilMs: parameters.optionalTime('until'),
      before: parameters.optionalInteger('before'),
    }),
};

export const changes: Readonly<Record<string, Change>> = {};
