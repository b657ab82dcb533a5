/** What the operator has set, as far as transactions depend on it: Kafka's keys, in camel case, with Kafka's defaults. */
export interface TransactionSettings {
  /** transaction.max.timeout.ms: the longest that a producer may ask for. */
  readonly maxTimeoutMs: number;
  /** transaction.two.phase.commit.enable. */
  readonly mayPrepare: boolean;
  /** transactional.id.expiration.ms: how long an id without transactions is remembered. */
  readonly idExpirationMs: number;
}
