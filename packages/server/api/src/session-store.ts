/** Expiring entries about sessions, which all gateways share through the metadata log. */
import { assertLoaded, hasCredentialState, historyOf, sessionEntryOf } from '@barnabas/metadata';
import type { ControllerClient, MetadataFollower } from '@barnabas/metadata/follower';
import { BarnabasError } from '@barnabas/protocol';

/** Keys have the form KIND/ID. A key's value never changes. */
export interface SessionStore {
  /** False while metadata.version is too low. */
  isSupported(): boolean;
  /**
   * Changes when entries may have been lost: in a restored or recovered cluster, and with a downgrade. Undefined while
   * the store is not supported. Throws BROKER_NOT_AVAILABLE until the node has metadata.
   */
  id(): string | undefined;
  /** May return an expired entry. Throws BROKER_NOT_AVAILABLE until the node has metadata. */
  get(key: string): string | undefined;
  /** Resolves with a metadata offset from which the entry is visible. */
  put(key: string, value: string, expiresAtMs: number): Promise<number>;
  /** Rejects with BROKER_NOT_AVAILABLE if this node does not reach the offset in time. */
  catchUp(offset: number): Promise<void>;
}

const TIMEOUT_MS = 10_000;

export function sessionStore(
  source: Pick<MetadataFollower, 'image' | 'waitFor'>,
  controller: Pick<ControllerClient, 'storeSessionState'>,
): SessionStore {
  return {
    isSupported: () => hasCredentialState(source.image),
    id() {
      const { image } = source;
      assertLoaded(image);
      return hasCredentialState(image) ? (historyOf(image).at(-1)?.id ?? image.clusterId) : undefined;
    },
    get(key) {
      assertLoaded(source.image);
      return sessionEntryOf(source.image, key)?.value;
    },
    put: async (key, value, expiresAtMs) =>
      (
        await controller.storeSessionState(
          { key, value, expiresAtMs: Math.ceil(expiresAtMs) },
          { timeoutMs: TIMEOUT_MS },
        )
      ).metadataOffset,
    async catchUp(offset) {
      if (await source.waitFor((image) => image.offset >= offset, TIMEOUT_MS)) return;
      throw new BarnabasError(
        'BROKER_NOT_AVAILABLE',
        'This gateway has not learned of the session yet. Retry, or sign in again.',
      );
    },
  };
}
