/**
 * Locates the bundled connectors, which a worker loads like any other module. Empty if the package is not installed.
 */
import { createRequire } from 'node:module';

const BOX = '@barnabas/connectors';

export function box(): readonly string[] {
  try {
    return [createRequire(__filename).resolve(BOX)];
  } catch {
    return [];
  }
}
