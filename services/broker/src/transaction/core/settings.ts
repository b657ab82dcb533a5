/** Broker configuration for transactions. These are Kafka's keys in camel case, with Kafka's defaults. */
export interface TransactionSettings {
  /** transaction.max.timeout.ms: the maximum timeout that a producer may request. */
  readonly maxTimeoutMs: number;
  /** transaction.two.phase.commit.enable. */
  readonly mayPrepare: boolean;
  /** transactional.id.expiration.ms: how long an idle transactional id is retained. */
  readonly idExpirationMs: number;
}
