/**
 * The model of a read/write register, and the check for a history of several registers.
 *
 * Two optimizations apply, neither of which changes the result:
 *   - Each register is checked separately. A history is linearizable if each object's subhistory is (Herlihy and Wing).
 *   - A write with an unknown outcome is omitted if its value was never read. No read falls between it and the next
 *     write, so an order that is valid with it is also valid without it. Each such write would otherwise double the
 *     search. This requires that every value is written only once.
 */
import { checkLinearizable } from './checker.js';
import type { Model, Operation } from './checker.js';

export type RegisterAction =
  | { readonly type: 'write'; readonly register: string; readonly value: string }
  /** The value is undefined if nothing had been written. */
  | { readonly type: 'read'; readonly register: string; readonly value: string | undefined };

export type RegisterOperation = Operation<RegisterAction>;

const registerModel: Model<string | undefined, RegisterAction> = {
  initial: undefined,
  apply: (state, action) => {
    if (action.type === 'write') return { state: action.value };
    return state === action.value ? { state } : undefined;
  },
  key: (state) => (state === undefined ? 'nothing' : `=${state}`),
};

/**
 * Describes the violation, or returns undefined if the history is linearizable. Each value must be written only once,
 * and failed reads must be omitted.
 */
export function registersProblem(history: readonly RegisterOperation[]): string | undefined {
  const byRegister = new Map<string, RegisterOperation[]>();
  for (const operation of history) {
    const { register } = operation.action;
    const existing = byRegister.get(register);
    if (existing === undefined) byRegister.set(register, [operation]);
    else existing.push(operation);
  }
  for (const [register, operations] of byRegister) {
    const verdict = checkLinearizable(withoutUnseen(operations), registerModel);
    if (verdict.linearizable === 'undecided') return `register ${register}: its history is too complex to check`;
    if (!verdict.linearizable) {
      return `register ${register}: no order explains ${describeOperation(verdict.stuckAt)}; nearby operations: ${describeNearby(operations, verdict.stuckAt)}`;
    }
  }
  return undefined;
}

function withoutUnseen(operations: readonly RegisterOperation[]): readonly RegisterOperation[] {
  const seen = new Set(operations.map(({ action }) => (action.type === 'read' ? action.value : undefined)));
  return operations.filter(({ endedAt, action }) => endedAt !== undefined || seen.has(action.value));
}

function describeOperation({ action, invokedAt, endedAt }: RegisterOperation): string {
  return `${action.type} of ${action.value ?? 'nothing'} from ${invokedAt} to ${endedAt ?? 'an unknown end'}`;
}

/** Describes the concurrent operations, and the writes and reads shortly before. */
function describeNearby(operations: readonly RegisterOperation[], at: RegisterOperation): string {
  const end = at.endedAt ?? Number.POSITIVE_INFINITY;
  const earlier = operations.filter((operation) => operation !== at && operation.invokedAt < end);
  return earlier
    .sort((a, b) => a.invokedAt - b.invokedAt)
    .slice(-8)
    .map(describeOperation)
    .join('; ');
}
