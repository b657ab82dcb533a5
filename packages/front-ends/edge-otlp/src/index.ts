/** Stores OpenTelemetry exports as records. */
import { defineEdge } from '@barnabas/edge';
import { otlpConfig } from './config.js';

export const otlpEdge = defineEdge({
  name: 'otlp',
  config: otlpConfig,
  isOn: ({ config }) =>
    [config['otlp.logs.topic'], config['otlp.metrics.topic'], config['otlp.traces.topic']].join('') !== '',
  code: async () => (await import('./edge.js')).makeOtlp,
});
