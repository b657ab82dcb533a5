// Checks that package-lock.json names no registry mirror, because it would install only where that mirror is reachable.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const file = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..', 'package-lock.json');
const hosts = new Set();
for (const entry of Object.values(JSON.parse(fs.readFileSync(file, 'utf8')).packages)) {
  if (/^[a-z+]+:\/\//.test(entry.resolved ?? '')) hosts.add(new URL(entry.resolved).host);
}
hosts.delete('registry.npmjs.org');
if (hosts.size > 0) {
  console.error(
    `package-lock.json resolves packages from ${[...hosts].join(', ')}; only the public default is allowed`,
  );
  process.exit(1);
}
