/**
 * All resources of one kind, kept current by list and watch. Whatever goes wrong with a watch ends in a new list: a
 * version that the server has forgotten (410 Gone), a server that restarts, a connection that is silent.
 */
import { growingPauseMs } from '@barnabas/common';
import type { Logger } from '@barnabas/common';
import type { Resource } from './core/index.js';
import { KubernetesError } from './kubernetes-api.js';
import type { KubernetesApi } from './kubernetes-api.js';
import { pause } from './pause.js';

export interface FollowOptions {
  readonly api: KubernetesApi;
  /** Of the kind, in its namespace, with a selector if there is one. */
  readonly path: string;
  readonly logger: Logger;
  readonly onChange: (resource: Resource) => void;
  readonly onGone: (name: string) => void;
  /** The first list is here. */
  readonly onListed: () => void;
}

interface List {
  readonly metadata: { readonly resourceVersion: string };
  readonly items: readonly Resource[];
}

const PAUSE = { minMs: 200, maxMs: 10_000 };

/** Resolves when the signal is aborted. */
export async function followResources(options: FollowOptions, signal: AbortSignal): Promise<void> {
  const { path, logger } = options;
  const known = new Set<string>();
  let failures = 0;
  while (!signal.aborted) {
    try {
      let version = await list(options, known, signal);
      failures = 0;
      while (!signal.aborted) version = await watch(options, known, version, signal);
    } catch (error) {
      if (signal.aborted) return;
      const isForgotten = error instanceof KubernetesError && error.status === 410;
      if (isForgotten) logger.debug('The watch starts again from a new list', { path });
      else {
        const action = 'look at the API server, and at the rights of the service account';
        logger.warn('Resources cannot be followed', { action, path, error: String(error) });
      }
      failures++;
      await pause(isForgotten ? PAUSE.minMs : growingPauseMs(PAUSE, failures), signal);
    }
  }
}

async function list(
  { api, path, onChange, onGone, onListed }: FollowOptions,
  known: Set<string>,
  signal: AbortSignal,
): Promise<string> {
  const { metadata, items } = await api.send<List>('GET', path, { signal });
  const names = new Set(items.map((item) => item.metadata.name));
  for (const name of known) {
    if (names.has(name)) continue;
    known.delete(name);
    onGone(name);
  }
  for (const item of items) {
    known.add(item.metadata.name);
    onChange(item);
  }
  onListed();
  return metadata.resourceVersion;
}

/** Returns the version from which the next watch goes on. */
async function watch(
  { api, path, onChange, onGone }: FollowOptions,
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
      onGone(name);
    } else {
      known.add(name);
      onChange(resource);
    }
  }
  return version;
}
