/** An application's processes and its input, and the check that all of its results are exact. */
import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { BarnabasClient } from '@barnabas/client';
import { NodeProcess } from '../../support/node-process.js';
import { readLog } from '../../support/read-log.js';
import { isMetInTime } from '../../support/until.js';
import type { Site } from '../mirrors/datacenter.js';

const USERS = 23;
const PROGRAMS = ['streams-1', 'streams-2', 'connect'] as const;
type Program = (typeof PROGRAMS)[number];

export class Application {
  readonly files: string;
  readonly #processes = new Map<Program, NodeProcess>();
  #orders = 0;

  constructor(private readonly dataDir: string) {
    this.files = path.join(dataDir, 'archive');
  }

  /** Returns the URL of the Connect worker. Streams instances keep their state directories on every site. */
  async start(site: Site): Promise<string> {
    const [, , worker] = await Promise.all(PROGRAMS.map((name) => this.#start(name, site)));
    return (worker as unknown as { readonly url: string }).url;
  }

  /** Replaces one process after the other. */
  async deploy(site: Site): Promise<void> {
    for (const name of PROGRAMS) {
      await this.#stop(name);
      await this.#start(name, site);
    }
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((name) => this.#stop(name)));
  }

  async kill(): Promise<void> {
    await Promise.all([...this.#processes.values()].map((process) => process.kill()));
  }

  /** Writes orders while `work` runs, and some more afterwards. */
  async orderDuring(site: Site, work: () => Promise<unknown> = () => Promise.resolve()): Promise<void> {
    const client = site.client('shop');
    let isDone = false;
    const working = work().finally(() => (isDone = true));
    const writing = async (): Promise<void> => {
      const producer = client.producer({ lingerMs: 50 });
      for (let more = 10; more > 0; more -= Number(isDone)) {
        const orders = Array.from({ length: 5 }, () => orderOf(this.#orders++));
        await Promise.all(
          orders.map((order) => producer.send({ topic: 'orders', key: order.user, value: JSON.stringify(order) })),
        );
      }
    };
    await Promise.all([working, writing()]);
    await site.closeClient(client);
  }

  /** Waits until the results are exact, and returns the number of orders. */
  async verify(site: Site): Promise<number> {
    const orders = Array.from({ length: this.#orders }, (_, id) => orderOf(id));
    const totals: Record<string, number> = {};
    for (const { user, amount } of orders) totals[user] = (totals[user] ?? 0) + amount;
    const expected = { streams: totals, query: totals, files: orders.map(({ id }) => id) };
    const client = site.client('checker');
    let actual = await this.#results(client);
    await isMetInTime(
      async () => {
        for (const [name, { hasExited }] of this.#processes) assert(!hasExited, `${name} has exited`);
        actual = await this.#results(client);
        return isDeepStrictEqual(actual, expected);
      },
      { intervalMs: 500, timeoutMs: 90_000 },
    );
    assert.deepEqual(actual, expected);
    await site.closeClient(client);
    return orders.length;
  }

  async #results(client: BarnabasClient) {
    const [totals, spending] = await Promise.all(
      ['totals', 'spending'].map((topic) => readLog(client, topic, 'read_committed')),
    );
    const rows = (spending ?? []).map(({ value }) => JSON.parse(String(value)) as { user: string; total: number });
    const names = fs.existsSync(this.files) ? fs.readdirSync(this.files, { recursive: true, encoding: 'utf8' }) : [];
    const lines = names
      .filter((name) => name.startsWith('orders') && /\.jsonl?$/.test(name))
      .flatMap((name) => fs.readFileSync(path.join(this.files, name), 'utf8').trimEnd().split('\n'));
    return {
      streams: Object.fromEntries((totals ?? []).map(({ key, value }) => [String(key), Number(value)])),
      query: Object.fromEntries(rows.map(({ user, total }) => [user, total])),
      files: lines.map((line) => (JSON.parse(line) as { id: number }).id).sort((one, other) => one - other),
    };
  }

  #start(name: Program, { bootstrap }: Site): NodeProcess['ready'] {
    const logFile = path.join(this.dataDir, `${name}.log`);
    const worker = ['--json', '--bootstrap', bootstrap, 'connect', 'start', '--stop-with-stdin'];
    const settings = ['listeners=http://127.0.0.1:0', 'offset.storage.partitions=1', 'status.storage.partitions=1'];
    const process = new NodeProcess(
      name === 'connect'
        ? { logFile, args: [...worker, ...settings.flatMap((setting) => ['--set', setting])] }
        : {
            logFile,
            program: path.join(__dirname, 'order-totals.js'),
            args: [bootstrap, path.join(this.dataDir, name)],
          },
    );
    this.#processes.set(name, process);
    return process.ready;
  }

  async #stop(name: Program): Promise<void> {
    const status = await this.#processes.get(name)?.stop();
    this.#processes.delete(name);
    assert.equal(status, 0, `${name} exited with status ${status}`);
  }
}

const orderOf = (id: number) => ({ id, user: `user-${(id * 7) % USERS}`, amount: 1 + (id % 97) });
