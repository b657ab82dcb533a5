/** Runs push subscriptions and registered services as part of a gateway. */
import type { Edge, EdgeParts } from '@barnabas/edge';
import { CALLS_TOPIC } from '@barnabas/edge/local-server';
import { DefinitionStore } from './definitions/definition-store.js';

export function makeCalls({ router, makeTopic }: EdgeParts): Edge {
  const store = new DefinitionStore(router, () => makeTopic(CALLS_TOPIC));
  return {
    start: async () => store.follow(),
    close: () => store.close(),
  };
}
