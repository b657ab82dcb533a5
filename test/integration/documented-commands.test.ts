/** The check of documented commands finds a wrong command in each kind of text, and accepts placeholders. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { repository } from '../support/node-process.js';

const block = (text: string): string => `\`\`\`sh\n${text}\n\`\`\`\n`;

const FILES: Readonly<Record<string, string>> = {
  'wrong-command.md': 'Run `barnabas verify-replicas`.',
  'wrong-subcommand.md': 'See `barnabas topics list|show`.',
  'wrong-option.md': block('echo x | barnabas produce clicks \\\n  --key-column id'),
  'wrong-after-placeholder.md': 'Run `barnabas topics create NAME --partitions N --replicas 3`.',
  'wrong-value.md': block('barnabas topics create clicks --partitions many'),
  'wrong-missing-argument.md': block('barnabas backup create # nightly'),
  'wrong-missing-option.md': block('kubectl -n barnabas exec pod -- barnabas storage format'),
  'wrong-service.md': block('services/broker/bin/barnabas-broker --role broker'),
  'wrong-namespace.md': block('helm upgrade barnabas k8s/chart \\\n  --set a=b'),
  'wrong-message.ts': 'const text = `See "barnabas topics describe ${topic} ` + \'--offline-only".\';',
  'wrong-unquoted.ts': 'note(`stop it, then run: barnabas broker unregister ${id}`);',
  'wrong-alert.yaml': 'description: "Run `barnabas groups lags {{ $labels.group }}`."',
  'wrong-notes.txt': '  kubectl -n {{ .Release.Namespace }} exec -it {{ $pod }} -- barnabas cluster show',
  'right.md': `The barnabas command has \`barnabas backup create\` and \`barnabas start --log-level\`.\n${block(
    "barnabas sql 'SELECT 1; -- | x' > out\nbarnabas topics create $name --partitions N",
  )}`,
  'right.ts': 'note(`see "barnabas topics describe ${topic}${flags}"`);',
};

test('the documentation check reports exactly the invalid commands', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-commands-'));
  try {
    for (const [name, text] of Object.entries(FILES)) writeFileSync(path.join(directory, name), text);
    const files = Object.keys(FILES).map((name) => path.join(directory, name));
    const script = path.join(repository, 'scripts/commands.mjs');
    const { status, stderr } = spawnSync(process.execPath, [script, ...files], { encoding: 'utf8' });
    const reported = [...stderr.matchAll(/([\w-]+\.\w+):\d+: /g)].map(([, name]) => name);
    expect([status, reported]).toEqual([1, Object.keys(FILES).filter((name) => name.startsWith('wrong'))]);
  } finally {
    rmSync(directory, { recursive: true });
  }
});
