/**
 * Reconciles a cluster with the state that documents declare. Objects are applied independently, so one failure does
 * not block the others. Nothing is deleted unless pruning is requested, and pruning deletes only objects that an
 * earlier run created.
 */
import { messageOf } from '@barnabas/common';
import { executeSteps, validate } from './cluster/execute-steps.js';
import { ManagedObjects } from './cluster/managed-objects.js';
import type { ManagedObject } from './cluster/managed-objects.js';
import { planFor, planRemoval } from './cluster/plan-objects.js';
import type { Target } from './cluster/target.js';
import { API_VERSION, KINDS, hasDependencies, inOrder, isNeededBy, plan } from './core/index.js';
import type { KindName, Plan } from './core/index.js';
import type { LocatedDeclaration, Lookalike } from './documents/read-documents.js';
import { resolveSources } from './sources.js';
import type { Sources } from './sources.js';

export interface ApplyOptions {
  /** Computes the changes without applying them. */
  readonly dryRun: boolean;
  /** Deletes objects that earlier runs of the same owner created and that are no longer declared. */
  readonly prune: boolean;
  /** Skipped documents. An object that one of them names is not pruned. */
  readonly lookalikes?: readonly Lookalike[];
  /** Reasons to suspect that the input lacks documents. If there are any, each deletion fails. */
  readonly omissions?: readonly string[];
  /** Allows pruning of topics that contain records. */
  readonly mayDeleteRecords: boolean;
  /** Sets passwords that cannot be compared. */
  readonly resetPasswords: boolean;
  readonly owner: string;
  readonly sourcesOf: (declared: LocatedDeclaration) => Sources;
  /** Called with each object's steps once they have been applied, or validated in a dry run. */
  readonly onSteps?: ((of: Pick<Outcome, 'kind' | 'name'>, steps: Plan['steps']) => void) | undefined;
}

export interface Outcome {
  readonly kind: KindName;
  readonly name: string;
  /** FILE:LINE, or undefined for an object that is no longer declared. */
  readonly where: string | undefined;
  /** In a dry run, the result that applying would have. */
  readonly result: 'created' | 'changed' | 'unchanged' | 'deleted' | 'failed';
  readonly changes: readonly string[];
  readonly notes: readonly string[];
  /** The reasons for a failure. */
  readonly errors: readonly string[];
}

/**
 * Yields each outcome as soon as it is known. Rejects if the list of created objects cannot be read from the cluster.
 */
export async function* applyDeclared(
  target: Target,
  declared: readonly LocatedDeclaration[],
  options: ApplyOptions,
): AsyncGenerator<Outcome, void, undefined> {
  const managed = new ManagedObjects(target.client, options.owner);
  try {
    const ordered = inOrder(await Promise.all(declared.map((item) => withStatement(item, options))));
    for (const { name } of KINDS) {
      const sameKind = ordered.filter(({ kind }) => kind === name);
      yield* severalAtATime(name, sameKind, (one) => applyOne(target, one, managed, options));
    }
    if (options.prune) yield* prune(target, declared, managed, options);
  } finally {
    await managed.close();
  }
}

/**
 * Loads a statement's text, which names its dependencies. An unreadable file fails later, when the statement is
 * applied.
 */
async function withStatement(declared: LocatedDeclaration, { sourcesOf }: ApplyOptions): Promise<LocatedDeclaration> {
  if (declared.kind !== 'SqlStatement') return declared;
  return resolveSources(declared, sourcesOf(declared)).catch(() => declared);
}

async function applyOne(
  target: Target,
  declared: LocatedDeclaration,
  made: ManagedObjects,
  options: ApplyOptions,
): Promise<Outcome> {
  const { kind, name, where, spec } = declared;
  return attempt({ kind, name, where }, options, target, async () => {
    const resolved = await resolveSources(declared, options.sourcesOf(declared));
    const planned = await planFor(target, resolved, { resetPasswords: options.resetPasswords });
    const isCreated = !planned.exists && planned.steps.length > 0;
    const result = planned.steps.length === 0 ? 'unchanged' : planned.exists ? 'changed' : 'created';
    const remember = async () => {
      // An earlier version of the document, without this policy, may have recorded the object.
      if (spec['deletionPolicy'] === 'Retain') await made.remove({ kind, name });
      else if (isCreated) await made.add({ kind, name });
    };
    return { planned, result, remember };
  });
}

async function* prune(
  target: Target,
  declared: readonly LocatedDeclaration[],
  made: ManagedObjects,
  options: ApplyOptions,
): AsyncGenerator<Outcome, void, undefined> {
  const isDeclared = (one: ManagedObject) => declared.some(({ kind, name }) => kind === one.kind && name === one.name);
  // Delete the newest object first, because it may depend on older ones.
  const undeclared = (await made.list()).filter((item) => !isDeclared(item)).reverse();
  for (const { name } of [...KINDS].reverse()) {
    const sameKind = undeclared.filter(({ kind }) => kind === name);
    yield* severalAtATime(name, sameKind, (one) =>
      attempt({ ...one, where: undefined }, options, target, async () => {
        // Pruning a group only resets its settings.
        const user = one.kind === 'Group' ? undefined : declared.find((candidate) => isNeededBy(candidate, one));
        if (user !== undefined) {
          const planned = plan(true, { notes: [`it was not deleted, because ${user.kind} ${user.name} uses it`] });
          return { planned, result: 'unchanged', remember: () => Promise.resolve() };
        }
        const named = options.lookalikes?.find(({ kind, names }) => kind === one.kind && names.includes(one.name));
        if (named !== undefined) {
          throw new Error(
            `it was not deleted, because ${named.where} declares it with another apiVersion; use ${API_VERSION} there, or remove that document`,
          );
        }
        const { omissions = [] } = options;
        if (omissions.length > 0) {
          throw new Error(
            `it was not deleted, because declarations may be missing: ${omissions.join('; ')}. Correct the input; a file with only a comment declares nothing on purpose`,
          );
        }
        const planned = await planRemoval(target, one, options);
        return { planned, result: planned.exists ? 'deleted' : 'unchanged', remember: () => made.remove(one) };
      }),
    );
  }
}

const CONCURRENCY = 8;

/** Yields outcomes in the order of the objects. Objects that may depend on each other are applied sequentially. */
async function* severalAtATime<T>(
  kind: KindName,
  objects: readonly T[],
  run: (one: T) => Promise<Outcome>,
): AsyncGenerator<Outcome, void, undefined> {
  const max = hasDependencies(kind) ? 1 : CONCURRENCY;
  const running: Promise<Outcome>[] = [];
  for (const object of objects) {
    running.push(run(object));
    const first = running.length < max ? undefined : running.shift();
    if (first !== undefined) yield await first;
  }
  for (const pending of running) yield await pending;
}

interface Attempt {
  readonly planned: Plan;
  readonly result: Outcome['result'];
  readonly remember: () => Promise<void>;
}

async function attempt(
  of: Pick<Outcome, 'kind' | 'name' | 'where'>,
  { dryRun, onSteps }: ApplyOptions,
  target: Target,
  prepare: () => Promise<Attempt>,
): Promise<Outcome> {
  try {
    const { planned, result, remember } = await prepare();
    const { steps, blockers, notes } = planned;
    const changes = steps.map(({ change }) => change);
    if (blockers.length > 0) return { ...of, result: 'failed', changes: [], notes, errors: blockers };
    if (dryRun) await validate(target, steps);
    else await executeSteps(target, steps);
    onSteps?.(of, steps);
    const forgotten = dryRun ? undefined : await remember().then(() => undefined, messageOf);
    const more = forgotten === undefined ? [] : [`--prune will not track this object: ${forgotten}`];
    return { ...of, result, changes, notes: [...notes, ...more], errors: [] };
  } catch (error) {
    return { ...of, result: 'failed', changes: [], notes: [], errors: [messageOf(error)] };
  }
}
