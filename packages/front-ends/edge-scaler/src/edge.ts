/** Runs the KEDA scaler as part of a node. */
import type { Edge, EdgeParts } from '@barnabas/edge';
import { ScalerService } from './scaler-service.js';

export function makeScaler({ environment: { timers }, localServer, onFault }: EdgeParts): Edge {
  const scaler = new ScalerService({ timers, localServer, onFault });
  return { services: [scaler.registration], stop: async () => scaler.stop() };
}
