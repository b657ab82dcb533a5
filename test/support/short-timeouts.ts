/** Node configuration for runs that need frequent elections, rebalances and timeouts. */
export const SHORT_TIMES = {
  'broker.session.timeout.ms': 2_000,
  'broker.heartbeat.interval.ms': 400,
  'controller.quorum.election.timeout.ms': 1_000,
  'replica.lag.time.max.ms': 5_000,
  'replica.socket.timeout.ms': 2_000,
  'group.consumer.session.timeout.ms': 6_000,
  'group.consumer.heartbeat.interval.ms': 1_000,
};
