/** The timeouts of the nodes in the long suites. */

/**
 * For runs whose pauses and partitions must cause elections, rebalances and timeouts. A busy machine causes further ones,
 * so the checks of such a run must hold under any number of them.
 */
export const SHORT_TIMES = {
  'broker.session.timeout.ms': 2_000,
  'broker.heartbeat.interval.ms': 400,
  'controller.quorum.election.timeout.ms': 1_000,
  'replica.lag.time.max.ms': 5_000,
  'replica.socket.timeout.ms': 2_000,
  'group.consumer.session.timeout.ms': 6_000,
  'group.consumer.heartbeat.interval.ms': 1_000,
};

/**
 * For runs in which no broker is paused or cut off, so that a busy machine cannot move a leader or shrink an ISR. A broker
 * that stops or is killed is still fenced at once, provided that no proxy stands in front of its port.
 */
export const NO_BROKER_TIMEOUTS = {
  'broker.session.timeout.ms': 3_600_000,
  'replica.lag.time.max.ms': 3_600_000,
  'barnabas.disk.timeout.ms': 120_000,
};
