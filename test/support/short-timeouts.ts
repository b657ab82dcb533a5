/** The timeouts of the nodes in the long suites. */
import { currentLoadPerCore } from './load-clock.js';

/** Up to this load, brokers keep a session of two seconds. Far above it, they are fenced faster than they recover. */
const TOLERATED_LOAD_PER_CORE = 4;
const MAX_TIME_SCALE = 5;

/**
 * 1, unless the machine is very busy when the suite starts. A run with short timeouts multiplies them and the duration of its faults
 * by this factor and divides its rate by it, so that the same faults outlast the same timeouts.
 */
export const TIME_SCALE = Math.min(
  MAX_TIME_SCALE,
  Math.max(1, Math.round(currentLoadPerCore() / TOLERATED_LOAD_PER_CORE)),
);

/**
 * For runs whose pauses and partitions must cause elections, rebalances and timeouts. A busy machine causes further ones,
 * so the checks of such a run must hold under any number of them.
 */
export const SHORT_TIMES = {
  'broker.session.timeout.ms': 2_000 * TIME_SCALE,
  'broker.heartbeat.interval.ms': 400,
  'controller.quorum.election.timeout.ms': 1_000 * TIME_SCALE,
  'replica.lag.time.max.ms': 5_000 * TIME_SCALE,
  'replica.socket.timeout.ms': 2_000 * TIME_SCALE,
  'group.consumer.session.timeout.ms': 6_000 * TIME_SCALE,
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
