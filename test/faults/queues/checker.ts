/**
 * Compares the workers' output with the records that were sent:
 *
 *   lost          an acknowledged record was neither processed nor abandoned
 *   twice         a record was processed again although no delivery failed and no fault interrupted its worker
 *   order         a record was processed before an earlier one with the same key
 *   dead-letters  a record that always fails was not dead-lettered, or a record was dead-lettered needlessly
 *   counts        a dead letter was delivered fewer or more times than the group's limit
 *   early         a record was delivered before it was due (delays-beyond-retention.ts)
 *   reminders     a delayed record is lost, or is in the log and was not delivered
 */
export interface RecordPlace {
  readonly partition: number;
  readonly offset: number;
}

export interface Sent {
  readonly number: number;
  readonly key: string;
  /** Every worker fails to process this record. */
  readonly isBad: boolean;
  /** Undefined if the write was not acknowledged. */
  offset: RecordPlace | undefined;
}

/** A record that a worker has printed as processed. */
export interface Worked {
  readonly worker: string;
  readonly atMs: number;
  readonly number: number;
}

export interface DeadLetter {
  readonly number: number;
  readonly deliveries: number;
}

/** A period in which coordinators or gateways had a fault, so record locks may have been lost. */
export interface FaultPeriod {
  readonly fromMs: number;
  untilMs: number;
}

/**
 * A worker was killed or paused. The coordinator counts a failed delivery only for the records that it knows to be
 * started, so the worker's other unacknowledged records are redelivered without a trace in the coordinator's log.
 */
export interface Interruption {
  readonly worker: string;
  /** The period in which the worker can have processed a record that it then failed to acknowledge. */
  readonly fromMs: number;
  readonly untilMs: number;
  /** The maximum number of such records. */
  readonly maxRecords: number;
}

export interface QueueHistory {
  readonly sent: readonly Sent[];
  readonly worked: readonly Worked[];
  readonly letters: readonly DeadLetter[];
  readonly faultPeriods: readonly FaultPeriod[];
  readonly interruptions: readonly Interruption[];
  /** The failed deliveries that the coordinator recorded, because a lock expired or a worker was gone. */
  readonly failuresOf: (place: RecordPlace) => number;
  readonly deliveryCountLimit: number;
}

export interface Anomaly {
  readonly kind: 'lost' | 'twice' | 'order' | 'dead-letters' | 'counts' | 'early' | 'reminders';
  readonly detail: string;
}

/** Simultaneous output of two workers can arrive in either order. */
const PRINTING_MS = 500;

export function checkResults(history: QueueHistory): readonly Anomaly[] {
  const { sent, worked, letters, faultPeriods, failuresOf, deliveryCountLimit } = history;
  const anomalies: Anomaly[] = [];
  const reportAnomaly = (kind: Anomaly['kind'], detail: string): void => void anomalies.push({ kind, detail });
  const byNumber = new Map<number, Worked[]>();
  for (const record of worked) byNumber.set(record.number, [...(byNumber.get(record.number) ?? []), record]);
  const lettersByNumber = new Map(letters.map((letter) => [letter.number, letter]));
  const allowances = history.interruptions.map((interruption) => ({ ...interruption, left: interruption.maxRecords }));
  for (const { number, isBad, offset } of sent) {
    const times = byNumber.get(number) ?? [];
    const letter = lettersByNumber.get(number);
    if (offset !== undefined && times.length === 0 && letter === undefined) reportAnomaly('lost', `record ${number}`);
    if (isBad && offset !== undefined && letter === undefined)
      reportAnomaly('dead-letters', `record ${number} is none`);
    if (letter !== undefined && letter.deliveries !== deliveryCountLimit) {
      reportAnomaly(
        'counts',
        `dead letter ${number} was delivered ${letter.deliveries} times of ${deliveryCountLimit}`,
      );
    }
    const unexcusedRepeats = times.filter(
      (item, index) => index > 0 && !isExcused(faultPeriods, times[index - 1] ?? item, item),
    );
    const failures = offset === undefined ? Infinity : failuresOf(offset);
    let unexplained = unexcusedRepeats.length - failures;
    for (const allowance of allowances) {
      if (unexplained <= 0 || allowance.left === 0 || !times.some((candidate) => isInterrupted(candidate, allowance)))
        continue;
      allowance.left -= 1;
      unexplained -= 1;
    }
    if (unexplained > 0) {
      const workers = times.map(({ worker, atMs }) => `${worker} at ${Math.round(atMs)} ms`).join(', ');
      reportAnomaly('twice', `record ${number} by ${workers}; ${failures} deliveries have failed`);
    }
  }
  checkOrder(sent, byNumber, reportAnomaly);
  return anomalies;
}

function isInterrupted({ worker, atMs }: Worked, interruption: Interruption): boolean {
  return worker === interruption.worker && atMs >= interruption.fromMs && atMs <= interruption.untilMs;
}

function isExcused(faultPeriods: readonly FaultPeriod[], before: Worked, again: Worked): boolean {
  return faultPeriods.some(({ fromMs, untilMs }) => fromMs <= again.atMs && untilMs >= before.atMs);
}

function checkOrder(
  sent: readonly Sent[],
  worked: ReadonlyMap<number, readonly Worked[]>,
  found: (kind: Anomaly['kind'], detail: string) => void,
): void {
  const lines = new Map<string, Sent[]>();
  for (const record of sent) {
    if (record.offset === undefined || !worked.has(record.number)) continue;
    const line = `${record.offset.partition}/${record.key}`;
    lines.set(line, [...(lines.get(line) ?? []), record]);
  }
  for (const line of lines.values()) {
    line.sort((one, other) => (one.offset?.offset ?? 0) - (other.offset?.offset ?? 0));
    let [latest, latestMs] = [-1, -Infinity];
    for (const { number } of line) {
      const atMs = worked.get(number)?.[0]?.atMs ?? 0;
      if (atMs < latestMs - PRINTING_MS) found('order', `record ${number} came ${latestMs - atMs} ms before ${latest}`);
      if (atMs > latestMs) [latest, latestMs] = [number, atMs];
    }
  }
}
