/** A queue's state in a few words, for the overview, the list of queues and a queue's page. */
import { badge } from './elements.js';

const PUSH_STATES = {
  STARTING: ['info', 'push starting'],
  RUNNING: ['good', 'pushing'],
  TARGET_DOWN: ['bad', 'target down'],
  STANDBY: ['info', 'standby'],
  FAILED: ['bad', 'push failed'],
};

export const pushBadge = (state) => badge(...PUSH_STATES[state]);

export const queueBadges = ({ paused, pushState }) => [
  paused && badge('warn', 'paused'),
  pushState !== undefined && !(paused && pushState === 'RUNNING') && pushBadge(pushState),
];

/** Precedes a number of dead letters that may include those of other queues. */
export const upTo = ({ sharesDeadLetterTopic, deadLetters }) => sharesDeadLetterTopic && deadLetters > 0 && 'up to ';
