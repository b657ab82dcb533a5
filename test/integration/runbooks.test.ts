/** The runbooks and alerts agree with the source: quoted messages exist, and health checks have their alerts. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { ALERT_BY_CHECK } from '@barnabas/client/health';

const root = path.join(__dirname, '../..');
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');
const NOT_PRODUCT = /^(node_modules|dist|gen|sim|test-kit|testing)$|\.test\.ts$/;

function sourcesIn(directory: string): string[] {
  return readdirSync(path.join(root, directory), { withFileTypes: true }).flatMap((entry) => {
    const file = path.join(directory, entry.name);
    if (NOT_PRODUCT.test(entry.name)) return [];
    if (entry.isDirectory()) return sourcesIn(file);
    return file.endsWith('.ts') ? [read(file).replace(/^ *(\/\/|\/?\*).*$/gm, '')] : [];
  });
}

/** Every quotation outside code, except the names of dashboards. */
function messagesIn(markdown: string): string[] {
  const quotations = [...markdown.replace(/`[^`]*`/g, '').matchAll(/"([^"]+)"( dashboard)?/g)];
  return quotations.flatMap(([, text = '', dashboard]) => (dashboard === undefined ? [text] : []));
}

test('each message that a runbook quotes exists in the source, outside comments', () => {
  const sources = ['packages', 'services'].flatMap(sourcesIn);
  const messages = messagesIn(`${read('docs/runbooks.md')} "An invented message"`);
  expect(messages.length).toBeGreaterThan(5);
  expect(messages.filter((text) => !sources.some((source) => source.includes(text)))).toEqual(['An invented message']);
});

test('each health check is listed with its alert, and that alert exists', () => {
  const checks = [
    ...['diagnose', 'fault-tolerance']
      .map((name) => read(`packages/libraries/client/src/health/${name}.ts`))
      .join()
      .matchAll(/check: '([^']+)'/g),
  ];
  expect(checks.length).toBeGreaterThan(10);
  expect(checks.map(([, check = '']) => check).filter((check) => !(check in ALERT_BY_CHECK))).toEqual([]);
  const rules = read('k8s/chart/monitoring/alerts.yaml');
  expect(Object.values(ALERT_BY_CHECK).filter((name) => name !== null && !rules.includes(`alert: ${name}\n`))).toEqual(
    [],
  );
});
