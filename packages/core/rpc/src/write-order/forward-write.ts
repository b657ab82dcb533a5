/**
 * The forwarding node's half of write ordering (ordered-writes.ts). Each attempt states when this node received the
 * write, so that its destination can reject it if a newer one has overtaken it.
 * Protocol: docs/protocols/wire.md, section 10.
 */
import { randomUUID } from 'node:crypto';
import type { Clock, Timer, Timers } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { CallContext } from '../types.js';

/** `<clock id> <time received> <time sent>`, in milliseconds of the forwarding node's monotonic clock. */
export const RECEIVED_HEADER = 'barnabas-received';
/** The id of the broker that the client addressed as the coordinator. No other broker may apply the write. */
export const COORDINATOR_HEADER = 'barnabas-coordinator';

/** Part of the protocol between nodes. Clients never see it, so the public error message has no field for it. */
const LATE_WRITE = /^Late write \((\w+)\): (.*)$/;

const TICK_MS = 500;
/** A longer gap between two ticks means that the process was paused. */
const PAUSE_MS = 2_500;

interface Timeline {
  readonly id: string;
  /** Undefined unless pauses are watched. */
  tickedAtMs?: number | undefined;
  /** The start of a pause, for one tick after its end. */
  pausedAtMs?: number | undefined;
}

const timelines = new WeakMap<Clock, Timeline>();

function timelineOf(clock: Clock): Timeline {
  const timeline = timelines.get(clock) ?? { id: randomUUID() };
  timelines.set(clock, timeline);
  return timeline;
}

function startOfPause({ tickedAtMs }: Timeline, nowMs: number): number | undefined {
  return tickedAtMs !== undefined && nowMs - tickedAtMs > PAUSE_MS ? tickedAtMs : undefined;
}

/** Dates the writes that are read just after a process pause to its start, since they may have waited in a socket. */
export function watchPauses(clock: Clock, timers: Timers): Timer {
  const timeline = timelineOf(clock);
  const tick = (): void => {
    const nowMs = clock.monotonic();
    timeline.pausedAtMs = startOfPause(timeline, nowMs);
    timeline.tickedAtMs = nowMs;
    timer = timers.after(TICK_MS, tick);
  };
  let timer = timers.after(0, tick);
  return {
    cancel(): void {
      timer.cancel();
      timeline.tickedAtMs = timeline.pausedAtMs = undefined;
    },
  };
}

/**
 * Call when the write arrives. `forward` must send `headers()` with each attempt. Rejects with REQUEST_TIMED_OUT if a
 * newer write has overtaken this one, or with NOT_COORDINATOR, so that only a client that still waits sends it again.
 */
export async function forwardWrite<T>(
  clock: Clock,
  context: Partial<Pick<CallContext, 'headers'>>,
  forward: (headers: () => Readonly<Record<string, string>>) => Promise<T>,
): Promise<T> {
  const timeline = timelineOf(clock);
  const nowMs = clock.monotonic();
  const receivedAtMs = startOfPause(timeline, nowMs) ?? timeline.pausedAtMs ?? nowMs;
  const coordinator = context.headers?.get(COORDINATOR_HEADER);
  try {
    return await forward(() => ({
      [RECEIVED_HEADER]: `${timeline.id} ${receivedAtMs} ${clock.monotonic()}`,
      ...(coordinator !== undefined && { [COORDINATOR_HEADER]: coordinator }),
    }));
  } catch (error) {
    if (!(error instanceof BarnabasError)) throw error;
    const [, name, message = ''] = LATE_WRITE.exec(error.message) ?? [];
    throw name === 'NOT_COORDINATOR' || name === 'REQUEST_TIMED_OUT' ? new BarnabasError(name, message) : error;
  }
}

/** An error that the forwarding node does not retry, and that its client receives as `name`. */
export function lateWriteError(name: 'NOT_COORDINATOR' | 'REQUEST_TIMED_OUT', message: string): BarnabasError {
  return new BarnabasError('INVALID_REQUEST', `Late write (${name}): ${message}`);
}
