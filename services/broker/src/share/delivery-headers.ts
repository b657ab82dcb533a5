/**
 * The headers that hold the state of one delivery: its group, delay, expiry and attempts, and whether a caller awaits
 * a failure reply. They must not take effect again when a worker forwards them, or in a dead letter topic.
 *
 * Records therefore leave a share group with a marker that lists their state, and a group that reads a marked record
 * removes that state. A header that the worker has added is not listed, so it takes effect.
 *
 * A record that is appended to its own topic again is also visible to plain consumers, which may forward its headers.
 * Its marker names that topic, and removes the state only in other topics.
 */
import { DELIVER_AT_HEADER, REQUEST_HEADERS, replyTopicOf } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';

/** The time from which a record must not be delivered: Unix milliseconds as text, as in DELIVER_AT_HEADER. */
export const EXPIRES_AT_HEADER = 'barnabas.expires.at.ms';
/** The only group that receives the record. */
export const GROUP_HEADER = 'barnabas.group.id';
/** On a record that was rewritten to outlive retention: its earlier delivery count. */
export const DELIVERIES_HEADER = 'barnabas.delivery.count';
/** The marker: names and values, in the format of a URL's query. */
const SPENT_HEADER = 'barnabas.spent';
/** Begins a marker that does not apply in the topic that follows. */
const EXCEPT = 'except=';
/** The first of the headers that a dead letter adds. */
export const ORIGINAL_TOPIC_HEADER = '__dlq.errors.topic';

const STATE_HEADERS: ReadonlySet<string> = new Set([
  DELIVER_AT_HEADER,
  EXPIRES_AT_HEADER,
  GROUP_HEADER,
  DELIVERIES_HEADER,
]);

export const isStateHeader = ({ key }: v1.Header): boolean => STATE_HEADERS.has(key) || key === SPENT_HEADER;

export const headerIn = (headers: readonly v1.Header[], name: string): v1.Header | undefined =>
  headers.find(({ key }) => key === name);

/** Parses a time or count header. An invalid value is ignored, so that it cannot cause the record to be lost. */
export function numberIn(headers: readonly v1.Header[], name: string): number | undefined {
  if (headers.length === 0) return undefined;
  const number = Number(headerIn(headers, name)?.value?.toString());
  return Number.isSafeInteger(number) && number > 0 ? number : undefined;
}

/** Whether the headers are those of a request to this topic whose caller understands failure replies. */
export function wantsFailureReply(topic: string, headers: readonly v1.Header[]): boolean {
  return (
    headerIn(headers, REQUEST_HEADERS.acceptsFailure) !== undefined &&
    headerIn(headers, REQUEST_HEADERS.correlationId) !== undefined &&
    headerIn(headers, REQUEST_HEADERS.replyTo)?.value?.toString() === replyTopicOf(topic)
  );
}

const entryOf = ({ key, value }: v1.Header): string => `${key}=${encodeURIComponent(value?.toString('latin1') ?? '')}`;

/** Adds the marker, if the record has any state. Call it on the result of `withoutSpentState`. */
export function withSpentMarker(record: v1.ConsumedRecord, exceptInTopic?: string): v1.ConsumedRecord {
  const { headers } = record;
  let marker = exceptInTopic === undefined ? '' : EXCEPT + exceptInTopic;
  for (const header of headers) {
    // `acceptsFailure` has the same value in every request, so the correlation id stands for it.
    const listed =
      header.key === REQUEST_HEADERS.acceptsFailure
        ? headerIn(headers, REQUEST_HEADERS.correlationId)
        : STATE_HEADERS.has(header.key) && header;
    if (listed) marker += marker === '' ? entryOf(listed) : `&${entryOf(listed)}`;
  }
  if (marker === '') return record;
  return { ...record, headers: [...headers, { key: SPENT_HEADER, value: Buffer.from(marker) }] };
}

/**
 * Removes the markers and the state that they list. Of other state headers with one name, only the last is kept.
 * `mirroredTopic` is the source's name, if the record's topic is or was a mirror.
 */
export function withoutSpentState(record: v1.ConsumedRecord, mirroredTopic?: string): v1.ConsumedRecord {
  const { headers } = record;
  let states = 0;
  let mayHaveSpent = false;
  for (const { key } of headers) {
    if (STATE_HEADERS.has(key)) states += 1;
    else mayHaveSpent ||= key === SPENT_HEADER || key === ORIGINAL_TOPIC_HEADER;
  }
  if (states <= 1 && !mayHaveSpent) return record;
  const spent = new Map<string, number>();
  for (const entry of spentEntries(record, mirroredTopic ?? record.topic))
    spent.set(entry, (spent.get(entry) ?? 0) + 1);
  const correlationId = headerIn(headers, REQUEST_HEADERS.correlationId);
  const isForwardedRequest = correlationId !== undefined && spent.has(entryOf(correlationId));
  const live = new Map<string, v1.Header>();
  for (const header of headers) {
    if (!STATE_HEADERS.has(header.key)) continue;
    const count = spent.get(entryOf(header)) ?? 0;
    if (count > 0) spent.set(entryOf(header), count - 1);
    else live.set(header.key, header);
  }
  // The caller of a dead letter has had a failure reply, which a worker on the dead letter topic must not contradict.
  const hasFailed = headerIn(headers, ORIGINAL_TOPIC_HEADER) && headerIn(headers, REQUEST_HEADERS.acceptsFailure);
  const isKept = (header: v1.Header): boolean => {
    if (isStateHeader(header)) return live.get(header.key) === header;
    if (header.key === REQUEST_HEADERS.acceptsFailure) return !isForwardedRequest;
    return !(isForwardedRequest && hasFailed && header.key === REQUEST_HEADERS.replyTo);
  };
  return { ...record, headers: headers.filter(isKept) };
}

function spentEntries({ topic, headers }: v1.ConsumedRecord, mirroredTopic: string): string[] {
  const markers = headers.filter(({ key }) => key === SPENT_HEADER);
  if (markers.length > 0) {
    return markers.flatMap(({ value }) => {
      const entries = value?.toString().split('&') ?? [];
      return entries[0] === EXCEPT + topic || entries[0] === EXCEPT + mirroredTopic ? [] : entries;
    });
  }
  // The dead letters of 0.3.0 have no marker. Their delivery time has passed anyway.
  const added = headers.findLastIndex(({ key }) => key === ORIGINAL_TOPIC_HEADER);
  if (added < 0 || headers[added]?.value?.toString() === topic) return [];
  return headers
    .slice(0, added)
    .filter(({ key }) => key !== DELIVER_AT_HEADER && STATE_HEADERS.has(key))
    .map(entryOf);
}
