/** Formats metadata records for display as JSON-serializable `{type, data}`, with enums by name and secrets hidden. */
import { configResourceOf, isSecretConfig } from '@barnabas/metadata';
import type { ConfigResource } from '@barnabas/metadata';
import { BarnabasError, internal, v1 } from '@barnabas/protocol';

export interface DisplayRecord {
  readonly type: string;
  readonly data: object;
}

const HIDDEN = '(hidden)';

/** Throws CORRUPT_MESSAGE for a record that this version does not know. */
export function displayRecord({ record }: internal.MetadataRecord): DisplayRecord {
  if (record === undefined) {
    throw new BarnabasError('CORRUPT_MESSAGE', 'the record type is unknown to this version; read it with a newer one');
  }
  const { $case: type } = record;
  if (type === 'config') return { type, data: displayConfig(record.config) };
  if (type === 'mirrorTopic') {
    return { type, data: { ...record.mirrorTopic, state: v1.MirrorState[record.mirrorTopic.state] } };
  }
  return { type, data: (record as Readonly<Record<string, unknown>>)[type] as object };
}

export function displayConfigValue(kind: ConfigResource['type'], key: string, value: string): string {
  return isSecretConfig(kind, key) ? HIDDEN : value;
}

function displayConfig(config: internal.ConfigRecord): object {
  const { value } = config;
  // For an unknown resource type, any key might be secret.
  const kind = internal.ConfigRecordResourceType[config.resourceType];
  const displayed =
    value === undefined || kind === undefined
      ? value && HIDDEN
      : displayConfigValue(configResourceOf(config).type, config.key, value);
  return { ...config, resourceType: kind ?? config.resourceType, ...(displayed !== undefined && { value: displayed }) };
}
