/**
 * `npm run suite -- durable-calls`: ordinary gRPC clients and servers use a registered service under faults. Each part's
 * file describes its checks. Needs Linux, Go and Python, and without `--short` also Java and grpcurl.
 */
import path from 'node:path';
import { parseArgs } from 'node:util';
import { chosen, endWith, positive, withDataDirectory } from '../../support/suite-helpers.js';
import { runBacklog } from './backlog.js';
import { runDisasters } from './disasters.js';
import { runOutage } from './outage.js';

const PARTS = ['outage', 'disasters', 'backlog'] as const;
const HELP = `npm run suite -- durable-calls [options]

  --only a,b,c          run only these parts (default all: ${PARTS.join(', ')})
  --outage-seconds N    how long the server is down (default 60)
  --waiting N           the number of calls in the backlog (default 1000000)
  --short               run only an outage of 2 s, without Java and grpcurl
  --data-dir DIR        keep data and logs here (default: a temporary directory, removed after a successful run)
`;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      only: { type: 'string' },
      'outage-seconds': { type: 'string' },
      waiting: { type: 'string', default: '1000000' },
      short: { type: 'boolean', default: false },
      'data-dir': { type: 'string' },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    console.log(HELP);
    return 0;
  }
  const isShort = values.short;
  const parts = chosen(values.only ?? (isShort ? 'outage' : PARTS.join(',')), PARTS, 'part');
  const outageMs = positive(values['outage-seconds'] ?? (isShort ? 2 : 60), 'outage-seconds') * 1_000;
  const waiting = positive(values.waiting, 'waiting');
  const run = {
    outage: (dataDir: string) => runOutage({ dataDir, outageMs, isShort }),
    disasters: runDisasters,
    backlog: (dataDir: string) => runBacklog(dataDir, waiting),
  };
  return withDataDirectory(values['data-dir'], 'durable-calls', async (directory) => {
    let isGood = true;
    for (const part of parts) {
      console.log(`${part}: ${path.join(directory, part)}`);
      if (!(await run[part](path.join(directory, part)))) isGood = false;
    }
    console.log(isGood ? 'GOOD' : 'BAD');
    return isGood ? 0 : 1;
  });
}

endWith(main);
