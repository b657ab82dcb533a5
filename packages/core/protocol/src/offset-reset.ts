/** String forms of offset reset policies: Kafka's `by_duration:PT1H` (KIP-1106), and the policy of a share group. */
import * as v1 from './messages/v1.js';

/** Where a share group starts in a partition for which it has no state. */
export type ShareReset = 'earliest' | 'latest' | `by_duration:${string}`;

const BY_DURATION = /^by_duration:P(?=\d|T\d)(?:(\d+)D)?(?:T(?=\d)(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?)?$/;
/** A day, an hour, a minute and a second, in milliseconds. */
const UNITS = [86_400_000, 3_600_000, 60_000, 1_000];

/** Returns a reset policy's duration in milliseconds, or undefined if it has none. */
export function resetDurationOf(reset: string): number | undefined {
  const parts = BY_DURATION.exec(reset)?.slice(1);
  return parts?.reduce((sum, part = '0', index) => sum + Number(part) * (UNITS[index] ?? 0), 0);
}

/** Formats a duration as a reset policy, such as `by_duration:PT1H30M`. */
export function byDuration(ms: number): `by_duration:${string}` {
  let remainingMs = ms;
  const [days, hours, minutes] = UNITS.slice(0, -1).map((unit) => {
    const count = Math.floor(remainingMs / unit);
    remainingMs -= count * unit;
    return count;
  }) as [number, number, number];
  const part = (count: number, letter: string) => (count === 0 ? '' : `${count}${letter}`);
  const time = part(hours, 'H') + part(minutes, 'M') + part(remainingMs / 1_000, 'S');
  if (days === 0 && time === '') return 'by_duration:PT0S';
  return `by_duration:P${part(days, 'D')}${time === '' ? '' : `T${time}`}`;
}

type Fields = Pick<v1.ShareGroupSettings, 'autoOffsetReset' | 'autoOffsetResetDurationMs'>;

/** Whether the value is a valid `ShareReset`. */
export function isShareReset(value: unknown): value is ShareReset {
  if (value === 'earliest' || value === 'latest') return true;
  return typeof value === 'string' && resetDurationOf(value) !== undefined;
}

/** Converts a `ShareReset` to the fields of the gRPC settings. */
export function shareResetToProto(reset: ShareReset): Fields {
  if (reset === 'earliest') return { autoOffsetReset: v1.ShareOffsetReset.EARLIEST };
  if (reset === 'latest') return { autoOffsetReset: v1.ShareOffsetReset.LATEST };
  const autoOffsetResetDurationMs = Math.floor(resetDurationOf(reset) ?? 0);
  return { autoOffsetReset: v1.ShareOffsetReset.BY_DURATION, autoOffsetResetDurationMs };
}

/** Returns a share group's reset policy, or undefined if none is set. */
export function shareResetOf({ autoOffsetReset, autoOffsetResetDurationMs = 0 }: Fields): ShareReset | undefined {
  switch (autoOffsetReset) {
    case v1.ShareOffsetReset.UNSPECIFIED:
      return undefined;
    case v1.ShareOffsetReset.LATEST:
      return 'latest';
    case v1.ShareOffsetReset.BY_DURATION:
      return byDuration(autoOffsetResetDurationMs);
    default:
      return 'earliest';
  }
}
