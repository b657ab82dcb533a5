/**
 * `npm run suite -- outbox`: runs the commands of examples/outbox with PostgreSQL. It then writes rows that services
 * also write: one that is deleted at once, one that is updated, and one whose route is not a valid topic name.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { NodeProcess, repository } from '../../support/node-process.js';
import { Server } from '../../support/server.js';
import { endWith, withDataDirectory } from '../../support/suite-helpers.js';
import { PostgresServer } from './postgres-server.js';

const EXAMPLE = path.join(repository, 'examples', 'outbox');
const TIMEOUT_MS = 300_000;

const LATER_ROWS = `
  BEGIN; INSERT INTO outbox VALUES (DEFAULT, 'order', '4', 'OrderPaid', '"deleted"'); DELETE FROM outbox WHERE aggregateid = '4'; COMMIT;
  UPDATE outbox SET type = 'Changed';
  INSERT INTO outbox VALUES (DEFAULT, 'not a topic', '5', 'OrderPaid', '"invalid"'), (DEFAULT, 'order', '6', 'OrderPaid', '"last"');`;

async function check(env: NodeJS.ProcessEnv): Promise<void> {
  const options = { cwd: EXAMPLE, env, timeout: TIMEOUT_MS };
  const shell = async (script: string) => (await promisify(execFile)('bash', ['-ec', script], options)).stdout;
  const readme = fs.readFileSync(path.join(repository, 'examples/outbox/README.md'), 'utf8');
  const [commands = '', printed = ''] = [...readme.matchAll(/```\w*\n(.+?)```/gs)].map(([, text]) => text);
  assert.deepEqual((await shell(commands)).split('\n').slice(-3), printed.split('\n'));

  const output = await shell(`
    barnabas connect create connector.yaml --set "connection.url=$DATABASE_URL" --set errors.tolerance=all >/dev/null
    psql -q "$DATABASE_URL" <<'SQL'${LATER_ROWS}\nSQL
    barnabas consume outbox.event.order --from-beginning --max-messages 4 --json`);
  const records = output.trim().split('\n');
  const events = records.map((line) =>
    /"key":"(\d)".*"id".*[\da-f-]{36}.*"type".*(Order\w+)/.exec(line)?.slice(1).join(' '),
  );
  assert.deepEqual(events, ['1 OrderPlaced', '3 OrderPlaced', '4 OrderPaid', '6 OrderPaid'], output);
}

endWith(() =>
  withDataDirectory(undefined, 'outbox', async (dataDir) => {
    const postgres = await PostgresServer.start();
    const server = await Server.start({
      dataDir,
      set: { 'offsets.topic.num.partitions': 1, 'transaction.state.log.num.partitions': 1 },
    });
    const { bootstrap } = server;
    const worker = new NodeProcess({
      args: ['--json', '--bootstrap', bootstrap, 'connect', 'start', '--set', 'listeners=http://127.0.0.1:0'],
    });
    try {
      const { url } = (await worker.ready) as unknown as { readonly url: string };
      const PATH = [path.join(repository, 'bin'), process.env['PATH']].join(path.delimiter);
      await check({
        ...process.env,
        PATH,
        DATABASE_URL: postgres.url,
        BARNABAS_BOOTSTRAP: bootstrap,
        BARNABAS_CONNECT_URL: url,
      });
    } finally {
      await worker.stop();
      await server.stop();
      await postgres.stop();
    }
    console.log('The outbox example publishes each committed event once');
    return 0;
  }),
);
