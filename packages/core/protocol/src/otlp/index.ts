/** The OpenTelemetry Protocol (OTLP): its services and telemetry data. */
export * from './services.js';
export {
  attributesOf,
  countPoints,
  eachItem,
  encodeResources,
  hasItems,
  itemsOf,
  resourcesOf,
  traceIdOf,
} from './telemetry.js';
export type { TelemetryItem } from './telemetry.js';
