/**
 * barnabas.internal.v1.LoginService: remembers the completed SCRAM exchanges whose nonce names this broker.
 *
 * Errors: BROKER_NOT_AVAILABLE for an exchange that an earlier process of this broker may have seen.
 */
import type { Clock } from '@barnabas/common';
import { BarnabasError, internal } from '@barnabas/protocol';
import { ScramReplayCache, service } from '@barnabas/rpc';
import type { ServiceRegistration } from '@barnabas/rpc';

/** An exchange is valid for 30 s around its first step, by clocks that may differ by another 30 s. */
const REMEMBER_MS = 120_000;

export function loginService(clock: Clock): ServiceRegistration {
  const completed = new ScramReplayCache();
  const startedAt = clock.monotonic();
  return service(internal.LoginServiceDefinition, {
    redeemScramExchange: async ({ digest, issuedAtMs }) => {
      const now = clock.monotonic();
      if (clock.now() - issuedAtMs > now - startedAt) {
        throw new BarnabasError('BROKER_NOT_AVAILABLE', 'The broker has restarted since the SCRAM exchange began');
      }
      return { isFirst: completed.use(digest, now + REMEMBER_MS, now) };
    },
  });
}
