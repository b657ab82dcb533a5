// The events that pages send. Each type has its own topic, with JSON values and the visitor as the key.

export const TOPICS = { view: 'page-views', search: 'searches', click: 'clicks' } as const;

export type EventType = keyof typeof TOPICS;

export interface Event {
  readonly type: EventType;
  readonly visitor: string;
  readonly page: string;
  /** The query of a search, or the target of a click. */
  readonly what?: string;
}

/** Parses untrusted input from a browser. Returns undefined if it is not a valid event. */
export function readEvent(text: string): Event | undefined {
  let event: Partial<Record<keyof Event, unknown>>;
  try {
    event = JSON.parse(text) ?? {};
  } catch {
    return undefined;
  }
  const { type, visitor, page, what } = event;
  const isText = (value: unknown): value is string => typeof value === 'string' && value !== '' && value.length <= 200;
  if (typeof type !== 'string' || !Object.hasOwn(TOPICS, type) || !isText(visitor) || !isText(page)) return undefined;
  if (type === 'view') return { type, visitor, page };
  return isText(what) ? { type: type as EventType, visitor, page, what } : undefined;
}
