/**
 * Grouping for a query that runs in memory. It uses no state stores or repartitioning, and a result that is needed only
 * once is computed only once.
 */
import { withMatches } from '@barnabas/common/regex';
import { stringifyJson } from '@barnabas/protocol';
import type { Processor, ProcessorContext, StreamRecord, TimeWindows, Window } from '@barnabas/streams';
import type { Row } from '../expressions/scope.js';
import type { KeyValues } from './formats.js';
import type { Grouping } from './groups.js';

export interface MemoryGroup {
  readonly key: KeyValues;
  readonly window: Window | undefined;
  states: Row;
}

/** Approximate overhead of a group beyond its key and states, and of a state beyond a plain number. */
const GROUP_BYTES = 200;
const STATE_BYTES = 16;
const COLLECTED_BYTES = 32;

export class MemoryGroups {
  readonly #groups = new Map<string, MemoryGroup>();
  readonly #addedBytes: number;
  bytes = 0;

  constructor(
    private readonly grouping: Grouping,
    private readonly windows: TimeWindows | undefined,
  ) {
    const collects = grouping.calls.filter(({ aggregate }) => /ARRAY|BYTES/.test(aggregate.state.kind));
    this.#addedBytes = COLLECTED_BYTES * collects.length;
  }

  get all(): Iterable<MemoryGroup> {
    return this.#groups.values();
  }

  /** Returns the updated groups, one for each window that contains the row. */
  add(row: Row, timestamp: number): readonly MemoryGroup[] {
    const { toInputs, keyLength } = this.grouping;
    const inputs = toInputs(row);
    const name = nameOf(inputs, keyLength);
    if (this.windows === undefined) return [this.#change(name, inputs, undefined)];
    return this.windows.windowsFor(timestamp).map((window) => this.#change(`${window.start} ${name}`, inputs, window));
  }

  #change(name: string, inputs: Row, window: Window | undefined): MemoryGroup {
    const { keyLength, empty, add, calls } = this.grouping;
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = { key: inputs.slice(0, keyLength), window, states: empty() };
      this.#groups.set(name, group);
      this.bytes += GROUP_BYTES + 2 * name.length + STATE_BYTES * calls.length;
    }
    this.bytes += this.#addedBytes;
    group.states = add(group.key, inputs, group.states);
    return group;
  }
}

/** Builds a distinct string for each combination of values, with a fast path for strings. */
export function nameOf(inputs: Row, length: number): string {
  let name = '';
  for (let index = 0; index < length; index++) {
    const value = inputs[index];
    if (typeof value === 'string') name += `${value.length}:${value}`;
    else name += `${typeof value} ${typeof value === 'object' ? stringifyJson(value) : String(value)},`;
  }
  return name;
}

/** Forwards every update to a group. */
export class GroupingProcessor implements Processor<KeyValues, Row, KeyValues, MemoryGroup> {
  #context: ProcessorContext<KeyValues, MemoryGroup> | undefined;

  constructor(private readonly groups: MemoryGroups) {}

  init(context: ProcessorContext<KeyValues, MemoryGroup>): void {
    this.#context = context;
  }

  process(record: StreamRecord<KeyValues, Row>): void | Promise<void> {
    const groups = withMatches(() => this.groups.add(record.value, record.timestamp));
    return groups instanceof Promise ? groups.then((all) => this.#forward(record, all)) : this.#forward(record, groups);
  }

  #forward(record: StreamRecord<KeyValues, Row>, groups: readonly MemoryGroup[]): void {
    // A later step may be postponed, and must not see the group's later states.
    for (const group of groups) this.#context?.forward(record.withKey(group.key).withValue({ ...group }));
  }
}
