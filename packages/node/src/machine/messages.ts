/** The messages that a node and its broker processes exchange over Node's IPC channel. */
import type { Address, ConfigLayer, ConfigSource } from '@barnabas/common/config';
import type { LogLevel } from '@barnabas/common/node';

/** To the process of a broker. */
export type BrokerOrder =
  | {
      readonly order: 'start';
      readonly nodeId: number;
      readonly dataDir: string;
      readonly layers: readonly PlainLayer[];
      readonly logLevel: LogLevel;
    }
  | { readonly order: 'metrics'; readonly request: number }
  | { readonly order: 'answer'; readonly request: number }
  | { readonly order: 'stop'; readonly graceMs: number };

/** From it. */
export type BrokerNews =
  | { readonly news: 'serves'; readonly address: Address }
  /** Another may be stopped now. */
  | { readonly news: 'ready' }
  | { readonly news: 'metrics'; readonly request: number; readonly page: string }
  /** It does not hang. */
  | { readonly news: 'answer'; readonly request: number }
  /** It ends by this. */
  | { readonly news: 'failed'; readonly message: string; readonly code: string | undefined };

/** A layer of configuration without the function that says where a key stands. */
export interface PlainLayer {
  readonly source: ConfigSource;
  readonly values: Readonly<Record<string, unknown>>;
  readonly places: Readonly<Record<string, string>>;
}

export function toPlainLayer({ source, values, where }: ConfigLayer): PlainLayer {
  const places = where === undefined ? [] : Object.keys(values).map((key) => [key, where(key)]);
  return { source, values, places: Object.fromEntries(places) as Record<string, string> };
}

export function fromPlainLayer({ source, values, places }: PlainLayer): ConfigLayer {
  return { source, values, where: (key) => places[key] ?? source };
}
