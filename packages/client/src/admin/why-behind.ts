/**
 * Explains a consumer group's lag in words: blockers first, then its read rate compared with the write rate of its
 * topics. The functions are pure. The console and `barnabas groups explain` use them.
 */
import type { GroupLag, GroupMemberDescription, PartitionLag } from './group-admin-types.js';

export interface GroupPace {
  /** The number of unconsumed records. */
  readonly lag: number;
  /** Records per second over the last few minutes; undefined if unknown. */
  readonly read: number | undefined;
  readonly written: number | undefined;
}

export interface GroupVerdict {
  /** `bad` means that action is required. */
  readonly kind: 'good' | 'info' | 'warn' | 'bad';
  readonly text: string;
}

/**
 * A group is keeping up if its lag is at most this many seconds of writes: it cannot read faster than records arrive.
 */
const KEEPS_UP_S = 10;
/** Maximum number of names listed in a sentence. */
const NAMED = 3;

/** Summarizes a group's progress in a few words, for a row in a list. */
export function paceVerdict(state: string, members: number, { lag, read, written }: GroupPace): GroupVerdict {
  if (lag === 0) return { kind: 'good', text: 'up to date' };
  if (members === 0) return { kind: 'bad', text: 'no consumer is running' };
  if (/Rebalanc|Assigning|Reconciling/i.test(state)) return { kind: 'warn', text: 'its partitions are being assigned' };
  if (read === undefined || written === undefined) return { kind: 'info', text: 'reading' };
  if (lag <= written * KEEPS_UP_S && read >= written * 0.9) return { kind: 'good', text: 'keeps up' };
  if (read <= 0) return { kind: 'bad', text: 'its consumers commit nothing' };
  if (read > written) return { kind: 'info', text: `catching up, ${spanText(lag / (read - written))} left` };
  return { kind: 'warn', text: `reads ${rateText(read)}, ${rateText(written)} are written` };
}

/** Returns the full explanation of a group's lag, most important finding first. */
export function whyBehind(group: GroupLag, pace: GroupPace): readonly GroupVerdict[] {
  const { state, members, partitions } = group;
  const said = paceVerdict(state, members.length, pace);
  const waiting = partitions.filter(({ lag = 0 }) => lag > 0);
  const reasons: GroupVerdict[] = [{ kind: said.kind, text: sentence(said, group, pace) }];
  const silent = partitions.filter(({ error }) => error !== undefined);
  if (silent.length > 0) {
    const text = `The leader of ${placesOf(silent)} does not answer: ${silent[0]?.error?.message}.`;
    reasons.unshift({ kind: 'bad', text });
  }
  const idle = waiting.filter(({ member }) => member === undefined);
  if (members.length > 0 && idle.length > 0 && said.kind !== 'warn') {
    const text = `No consumer reads ${placesOf(idle)}: none subscribes to ${idle.length === 1 ? 'its' : 'their'} topic now.`;
    reasons.push({ kind: 'warn', text });
  }
  const [most] = waiting.toSorted((one, other) => (other.lag ?? 0) - (one.lag ?? 0));
  const share = (most?.lag ?? 0) / Math.max(1, pace.lag);
  if (
    members.length > 0 &&
    most !== undefined &&
    partitions.length > 1 &&
    share > 0.5 &&
    share * partitions.length > 3
  ) {
    const reader = most.member === undefined ? '' : `, which ${callOf(most.member)} reads`;
    const text = `${Math.round(share * 100)} % of it is in ${placesOf([most])}${reader}: its keys are more frequent than others, or its consumer is slower.`;
    reasons.push({ kind: 'info', text });
  }
  return reasons;
}

function sentence(
  { text }: GroupVerdict,
  { members, partitions, epoch }: GroupLag,
  { lag, read = 0, written = 0 }: GroupPace,
): string {
  const oldestMs = Math.max(0, ...partitions.map(({ lagMs = 0 }) => lagMs));
  const age = oldestMs > 0 ? `, the oldest for ${spanText(oldestMs / 1_000)}` : '';
  const waiting = `${lag === 1 ? '1 record waits' : `${lag.toLocaleString('en')} records wait`}${age}`;
  const consumers = members.length === 1 ? '1 consumer is' : `${members.length} consumers are`;
  switch (text) {
    case 'up to date':
      return partitions.length === 0 ? 'The group has read nothing yet.' : 'The group has read everything.';
    case 'keeps up':
      return 'The group keeps up: what it has not read was written in the last seconds.';
    case 'no consumer is running':
      return `No consumer is running, and ${waiting}. One that starts goes on where the group stopped.`;
    case 'its partitions are being assigned': {
      const late = members.filter((member) => member.epoch >= 0 && member.epoch < epoch);
      const held =
        late.length === 0 ? '' : ` ${namesOf(late)} ${late.length === 1 ? 'has' : 'have'} yet to give some up.`;
      return `Partitions are being assigned to consumers.${held} Where this does not end, one of them joins and leaves again and again: look at its log.`;
    }
    case 'its consumers commit nothing':
      return `${consumers} connected (${namesOf(members)}), but nothing was committed lately: they work long on a record, fail and try again, or do not commit.`;
    case 'reading':
      return `${consumers} connected, and ${waiting}. In a minute there is more to say.`;
  }
  const paces = `The group reads ${rateText(read)}, and ${rateText(written)} are written`;
  if (read > written) return `${paces}: it will be up to date in ${spanText(lag / (read - written))}.`;
  const advice =
    partitions.length > members.length
      ? `Start more consumers: up to ${partitions.length} can share its partitions, and ${consumers} running.`
      : 'Each partition has a consumer already: let them do less for each record, or add partitions.';
  return `${paces}: it falls behind. ${advice}`;
}

const placesOf = (partitions: readonly PartitionLag[]): string =>
  listed(partitions.map(({ topic, partition }) => `${topic}-${partition}`));

const namesOf = (members: readonly GroupMemberDescription[]): string => listed([...new Set(members.map(callOf))]);

const callOf = ({ clientId, clientHost, memberId }: GroupMemberDescription): string =>
  `${clientId === '' ? memberId : clientId} at ${clientHost}`;

function listed(names: readonly string[]): string {
  const shown = names.slice(0, NAMED).join(', ');
  return names.length > NAMED ? `${shown} and ${names.length - NAMED} more` : shown;
}

function rateText(perSecond: number): string {
  if (perSecond > 0 && perSecond < 1) return `${Math.max(1, Math.round(perSecond * 60))} a minute`;
  return `${Math.round(perSecond).toLocaleString('en')} a second`;
}

function spanText(seconds: number): string {
  const units = [
    [86_400, 'day'],
    [3_600, 'hour'],
    [60, 'minute'],
  ] as const;
  const [size, unit] = units.find(([one]) => seconds >= one * 1.5) ?? [1, 'second'];
  const count = Math.max(1, Math.round(seconds / size));
  return `about ${count.toLocaleString('en')} ${unit}${count === 1 ? '' : 's'}`;
}
