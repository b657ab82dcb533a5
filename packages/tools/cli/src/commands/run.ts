import type { Action } from '../command-context.js';

/** Wraps a lazily loaded action in the callback that commander invokes with the parsed arguments. */
export type Run = (load: () => Promise<Action<never>>) => (...parsed: unknown[]) => Promise<void>;
