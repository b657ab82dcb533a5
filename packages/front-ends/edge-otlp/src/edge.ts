/** Runs the OTLP receiver as part of a node. */
import type { Edge, EdgeParts, EdgeSettings } from '@barnabas/edge';
import type { OtlpConfig } from './config.js';
import { otlpServices, servedSignals } from './otlp-service.js';
import type { OtlpSettings } from './otlp-service.js';
import { otlpSites } from './otlp-http.js';

export function makeOtlp(parts: EdgeParts, { config, isLocal }: EdgeSettings<OtlpConfig>): Edge {
  const { environment, localServer, hosts, onFault } = parts;
  const topics = {
    logs: config['otlp.logs.topic'],
    metrics: config['otlp.metrics.topic'],
    traces: config['otlp.traces.topic'],
  };
  const settings: OtlpSettings = { topics, encoding: config['otlp.encoding'], keyed: config['otlp.record.keys'] };
  const signals = (config['http.api.enable'] ?? isLocal) ? servedSignals(settings) : [];
  return {
    services: otlpServices({ settings, clock: environment.clock, localServer, onFault }),
    sites: (server) => otlpSites({ localServer: server, hosts, signals }),
  };
}
