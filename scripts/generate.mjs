// @ts-check
// `npm run gen` runs all generators. `--release` also updates proto/baseline.binpb (docs/adr/0004).
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const options = process.argv.slice(2);
if (options.some((option) => option !== '--release')) {
  console.error('Usage: npm run gen [-- --release]');
  process.exit(2);
}

for (const name of ['gen', ...(options.length > 0 ? ['baseline'] : []), 'kafka-messages', 'setup', 'docs']) {
  const script = fileURLToPath(new URL(`${name}.mjs`, import.meta.url));
  const { status } = spawnSync(process.execPath, [script], { stdio: 'inherit' });
  if (status !== 0) process.exit(status ?? 1);
}
