import { boolean, defineConfig, key } from '@barnabas/common/config';
import type { ConfigOf } from '@barnabas/common/config';

export const schemasConfig = defineConfig({
  'schema.registry.enable': key(boolean(), {
    default: null,
    doc: 'Whether the gateway serves the Confluent Schema Registry REST API on http.port. If not set, it is enabled when http.host is a loopback address.',
  }),
});

export type SchemasConfig = ConfigOf<typeof schemasConfig>;
