/**
 * Keeps a current view of all resources of one kind with list and watch. Any watch failure triggers a new list: an
 * expired resource version (410 Gone), a server restart, or a silent connection.
 */
import { growingPauseMs } from '@barnabas/common';
import type { Clock, Logger } from '@barnabas/common';
import { sleepUnlessAborted } from '@barnabas/common/system';
import type { Resource } from './core/index.js';
import { KubernetesError } from './kubernetes-api.js';
import type { KubernetesApi } from './kubernetes-api.js';

export interface FollowOptions {
  readonly api: KubernetesApi;
  /** The API path of the kind in its namespace, including any selector. */
  readonly path: string;
  readonly logger: Logger;
  readonly clock: Pick<Clock, 'monotonic'>;
  readonly onChange: (resource: Resource) => void;
  readonly onDeleted: (name: string) => void;
  /** Called when the initial list has arrived. */
  readonly onListed: () => void;
}

interface List {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly Resource[];
}

/**
 * Backoff as in client-go's reflector: jitter can double each pause, and the backoff resets after two quiet minutes.
 */
const PAUSE = { minMs: 800, maxMs: 30_000 };
const RESET_MS = 120_000;
/** A watch that ends sooner without an event has failed. */
const MIN_WATCH_MS = 1_000;

/** Resolves when the signal is aborted. */
export async function followResources(
  options: FollowOptions,
  signal: AbortSignal,
  wait = sleepUnlessAborted,
): Promise<void> {
  const { path, logger, clock } = options;
  const known = new Set<string>();
  let failures = 0;
  let resumedAt = clock.monotonic();
  const backOff = async (): Promise<void> => {
    failures = clock.monotonic() - resumedAt > RESET_MS ? 1 : failures + 1;
    await wait(growingPauseMs(PAUSE, failures) * (1 + Math.random()), signal);
    resumedAt = clock.monotonic();
  };
  while (!signal.aborted) {
    try {
      let version = await list(options, known, signal);
      while (!signal.aborted) {
        const [before, startMs] = [version, clock.monotonic()];
        version = await watch(options, known, version, signal);
        if (!signal.aborted && version === before && clock.monotonic() - startMs < MIN_WATCH_MS) await backOff();
      }
    } catch (error) {
      if (signal.aborted) return;
      // The definition of a newer kind may not be installed. It has no resources then, and must not block other kinds.
      if (error instanceof KubernetesError && error.status === 404) options.onListed();
      const isForgotten = error instanceof KubernetesError && error.status === 410;
      if (isForgotten) logger.debug('Restarting the watch from a new list', { path });
      else {
        const action =
          'check the API server, the custom resource definitions and the permissions of the service account';
        logger.warn('Failed to watch resources', { action, path, error: String(error) });
      }
      await backOff();
    }
  }
}

async function list(
  { api, path, onChange, onDeleted, onListed }: FollowOptions,
  known: Set<string>,
  signal: AbortSignal,
): Promise<string> {
  const { metadata, items } = await api.send<List>('GET', path, { signal });
  const names = new Set(items.map((item) => item.metadata.name));
  for (const name of known) {
    if (names.has(name)) continue;
    known.delete(name);
    onDeleted(name);
  }
  for (const item of items) {
    known.add(item.metadata.name);
    onChange(item);
  }
  onListed();
  return metadata.resourceVersion;
}

/** Returns the resource version from which the next watch resumes. */
async function watch(
  { api, path, onChange, onDeleted }: FollowOptions,
  known: Set<string>,
  from: string,
  signal: AbortSignal,
): Promise<string> {
  let version = from;
  for await (const { type, object } of api.watch(path, from, signal)) {
    if (type === 'ERROR') {
      const { code = 500, message = 'the watch failed' } = object as {
        readonly code?: number;
        readonly message?: string;
      };
      throw new KubernetesError(code, message);
    }
    const resource = object as Resource;
    version = resource.metadata.resourceVersion ?? version;
    if (type === 'BOOKMARK') continue;
    const { name } = resource.metadata;
    if (type === 'DELETED') {
      known.delete(name);
      onDeleted(name);
    } else {
      known.add(name);
      onChange(resource);
    }
  }
  return version;
}
