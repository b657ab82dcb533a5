import { defineConfig, enumeration, key, list, string } from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';
import { httpApiKeys } from '@barnabas/edge';
import { OTLP_ENCODINGS, OTLP_SIGNALS } from './records.js';

const topicOrNone = string({ pattern: /^(?!\.{1,2}$)[\w.-]{0,249}$/, allowed: 'a topic name, or empty' });

export const otlpConfig = defineConfig({
  ...httpApiKeys,
  'otlp.logs.topic': key(topicOrNone, {
    default: 'otlp_logs',
    doc: 'Topic for logs that OpenTelemetry SDKs and collectors export to the gateway, over gRPC on gateway.listeners or with POST /v1/logs on http.port if http.api.enable allows it. The topic is auto-created on the first record, as for any producer. If empty, the gateway does not accept OTLP logs.',
  }),
  'otlp.metrics.topic': key(topicOrNone, {
    default: 'otlp_metrics',
    doc:
      'Topic for OTLP metrics, received over gRPC or with POST /v1/metrics. Otherwise works like the topic for ' +
      'logs.',
  }),
  'otlp.traces.topic': key(topicOrNone, {
    default: 'otlp_spans',
    doc: 'Topic for OTLP traces, received over gRPC or with POST /v1/traces. Otherwise works like the topic for logs.',
  }),
  'otlp.encoding': key(enumeration(OTLP_ENCODINGS), {
    default: 'otlp_proto',
    doc: 'Record encoding in the OTLP topics, compatible with the OpenTelemetry Collector’s Kafka exporter and receiver. Each record holds one request, or part of one if the request is too large for the topic. The console, SQL and `barnabas consume` can read otlp_json.',
  }),
  'otlp.record.keys': key(list(enumeration(OTLP_SIGNALS), { unique: true }), {
    default: [],
    doc:
      'The signals whose records are keyed. Traces get one record per trace, keyed by the trace id in ' +
      'hexadecimal. Logs and metrics get one record per resource, keyed by a hash of its attributes. ' +
      'Equivalent to partition_traces_by_id and partition_…_by_resource_attributes in the Collector’s Kafka ' +
      'exporter.',
  }),
});

export type OtlpConfig = ConfigOf<typeof otlpConfig>;
