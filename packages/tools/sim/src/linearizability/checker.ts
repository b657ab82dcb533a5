/**
 * Checks whether a history is linearizable, using Wing and Gong's search as refined by Lowe ("Testing for
 * linearizability", 2017). It tries each operation that could come next, and never revisits a search state (the
 * operations linearized so far and their resulting state).
 *
 * An operation with an unknown outcome never completes: it may have taken effect at any time after its invocation, or
 * not at all.
 *
 * The checker is independent of time and of the kind of operation. The order of invocations and completions is given as
 * numbers, and the effect of operations as a model.
 */

export interface Operation<Action> {
  /** Timestamps come from one clock and are unique within a history. */
  readonly invokedAt: number;
  /** Undefined if the outcome of the operation is unknown. */
  readonly endedAt: number | undefined;
  readonly action: Action;
}

/** The sequential specification. */
export interface Model<State, Action> {
  readonly initial: State;
  /** Returns the state after the action, or undefined if the action's result is impossible in this state. */
  apply(state: State, action: Action): { readonly state: State } | undefined;
  /** Must be equal exactly for equal states. */
  key(state: State): string;
}

export type Verdict<Action> =
  | { readonly linearizable: true }
  /** `stuckAt` is the operation that could not be linearized at the search's deepest point. */
  | { readonly linearizable: false; readonly placed: number; readonly stuckAt: Operation<Action> }
  /** The search was abandoned. */
  | { readonly linearizable: 'undecided' };

/** The maximum number of search states. A history that needs more is undecided. */
const MAX_STATES = 300_000;

interface Node<Action> {
  readonly operation: Operation<Action>;
  /** Completed operations are numbered in invocation order, followed by those with an unknown outcome. */
  readonly number: number;
  /** Whether this node is the operation's completion. The invocation node links to it. */
  readonly isEnd: boolean;
  end: Node<Action> | undefined;
  before: Node<Action> | undefined;
  after: Node<Action> | undefined;
}

export function checkLinearizable<State, Action>(
  history: readonly Operation<Action>[],
  model: Model<State, Action>,
  maxStates = MAX_STATES,
): Verdict<Action> {
  const head = linked(history);
  const linearized = new LinearizedSet(history.length);
  const seen = new Set<string>();
  const steps: { readonly node: Node<Action>; readonly state: State }[] = [];
  let furthest: Verdict<Action> = { linearizable: true };
  let furthestCount = -1;
  let { initial: state } = model;
  let node = head.after;
  let open = history.filter(({ endedAt }) => endedAt !== undefined).length;
  while (open > 0) {
    if (node !== undefined && !node.isEnd) {
      const next = model.apply(state, node.operation.action);
      if (next !== undefined && isNew(node, next.state)) {
        steps.push({ node, state });
        state = next.state;
        linearized.add(node.number);
        if (node.end !== undefined) open -= 1;
        takeOut(node);
        node = head.after;
      } else {
        node = node.after;
      }
      continue;
    }
    // Reached the completion of an operation that is not linearized. Nothing after it can come next, so backtrack.
    if (node !== undefined && linearized.count > furthestCount) {
      furthestCount = linearized.count;
      furthest = { linearizable: false, placed: linearized.count, stuckAt: node.operation };
    }
    if (seen.size > maxStates) return { linearizable: 'undecided' };
    const last = steps.pop();
    if (last === undefined) return furthest;
    state = last.state;
    linearized.remove(last.node.number);
    if (last.node.end !== undefined) open += 1;
    putBack(last.node);
    node = last.node.after;
  }
  return { linearizable: true };

  function isNew(candidate: Node<Action>, result: State): boolean {
    linearized.add(candidate.number);
    const key = `${linearized.key()} ${model.key(result)}`;
    linearized.remove(candidate.number);
    if (seen.has(key)) return false;
    seen.add(key);
    return true;
  }
}

/** The set of linearized operations, with a compact key. */
class LinearizedSet {
  readonly #is: Uint8Array;
  /** All operations before this index are linearized. */
  #prefix = 0;
  /** No operations from this index on are linearized. */
  #end = 0;
  count = 0;

  constructor(size: number) {
    this.#is = new Uint8Array(size);
  }

  add(number: number): void {
    this.#is[number] = 1;
    this.count += 1;
    this.#end = Math.max(this.#end, number + 1);
    while (this.#is[this.#prefix] === 1) this.#prefix += 1;
  }

  remove(number: number): void {
    this.#is[number] = 0;
    this.count -= 1;
    this.#prefix = Math.min(this.#prefix, number);
    while (this.#end > 0 && this.#is[this.#end - 1] !== 1) this.#end -= 1;
  }

  key(): string {
    let key = `${this.#prefix}`;
    for (let number = this.#prefix; number < this.#end; number++) if (this.#is[number] === 1) key += `,${number}`;
    return key;
  }
}

/** Links invocations and completions in time order, after a sentinel head. */
function linked<Action>(history: readonly Operation<Action>[]): { after: Node<Action> | undefined } {
  const byInvocation = [...history].sort((a, b) => a.invokedAt - b.invokedAt);
  const numbered = [
    ...byInvocation.filter(({ endedAt }) => endedAt !== undefined),
    ...byInvocation.filter(({ endedAt }) => endedAt === undefined),
  ];
  const moments: { readonly at: number; readonly node: Node<Action> }[] = [];
  numbered.forEach((operation, number) => {
    const plain = { operation, number, before: undefined, after: undefined };
    const end: Node<Action> | undefined =
      operation.endedAt === undefined ? undefined : { ...plain, isEnd: true, end: undefined };
    moments.push({ at: operation.invokedAt, node: { ...plain, isEnd: false, end } });
    if (end !== undefined) moments.push({ at: operation.endedAt ?? 0, node: end });
  });
  moments.sort((a, b) => a.at - b.at);
  const head: { after: Node<Action> | undefined } = { after: undefined };
  let last: Node<Action> | undefined;
  for (const { node } of moments) {
    node.before = last;
    if (last === undefined) head.after = node;
    else last.after = node;
    last = node;
  }
  // The first node has the head before it, so that unlink() needs no special case for it.
  if (head.after !== undefined) head.after.before = head as Node<Action>;
  return head;
}

/** Unlinks an operation's invocation and completion. Both nodes keep their own links. */
function takeOut<Action>(node: Node<Action>): void {
  unlink(node);
  if (node.end !== undefined) unlink(node.end);
}

/** Relinks in reverse order, so that each node's neighbours are as it left them. */
function putBack<Action>(node: Node<Action>): void {
  if (node.end !== undefined) link(node.end);
  link(node);
}

function unlink<Action>(node: Node<Action>): void {
  if (node.before !== undefined) node.before.after = node.after;
  if (node.after !== undefined) node.after.before = node.before;
}

function link<Action>(node: Node<Action>): void {
  if (node.before !== undefined) node.before.after = node;
  if (node.after !== undefined) node.after.before = node;
}
