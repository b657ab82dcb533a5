/** Runs the HTTP API for records and SQL as part of a node. */
import type { Edge, EdgeParts } from '@barnabas/edge';
import { HttpApi } from './http-api.js';

export function makeHttpApi({ hosts }: EdgeParts): Edge {
  let api: HttpApi | undefined;
  return {
    sites(localServer) {
      api = new HttpApi({ localServer, hosts });
      return [api];
    },
    stop: async () => api?.close(),
  };
}
