/** Drives Kaskade, a terminal UI for Kafka, by typing keys and reading its screens. Needs Python and tmux. */
import { execFile } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { repository } from '../../support/node-process.js';
import type { Cluster } from './cluster.js';
import { isMetInTime } from '../../support/until.js';
import { COMMITTED, GROUP, OLDEST, PARTITIONS, TOPIC, valueAt, watchOutage } from './monitoring-fixture.js';
import type { Monitor, Stage } from './monitoring-fixture.js';

const VERSION = '5.1.0';
const environment = path.join(repository, `.cache/kafka-programs/kaskade-${VERSION}`);
const program = path.join(environment, 'bin/kaskade');
const run = promisify(execFile);

export async function useConsole(step: (text: string) => void): Promise<readonly string[]> {
  if (!fs.existsSync(program)) {
    await run('python3', ['-m', 'venv', environment]);
    await run(path.join(environment, 'bin/pip'), ['install', '--quiet', `kaskade==${VERSION}`]);
  }
  return await watchOutage('console', step, openConsole);
}

/** Keys to type, and patterns for the cells of the rows that the screen must then show. */
type Screen = readonly [keys: readonly string[], rows: readonly (readonly (string | number)[])[]];

function adminScreens({ brokers, end }: Stage): readonly Screen[] {
  const [count, lag] = [PARTITIONS.length, end - COMMITTED];
  const anyBroker = `[${brokers.join('')}]`;
  const [inSync, replicas] = [`\\[${brokers.map(() => anyBroker).join(', ')}\\]`, '\\[\\d, \\d, \\d\\]'];
  return [
    [[], [[TOPIC, count, 3, brokers.length, 1, 0, `≈${count * (end - OLDEST)}`, `≈${count * lag}`]]],
    [['d'], PARTITIONS.map((id) => [id, anyBroker, OLDEST, end, end - OLDEST, inSync, replicas])],
    [['l'], [['retention\\.ms', 604_800_000]]],
    [['l'], [[GROUP, '127\\.0\\.0\\.1\\S+', 'empty']]],
    [['l'], PARTITIONS.map((id) => [GROUP, id, COMMITTED, end, lag])],
  ];
}

/** The last records of the partition whose leader is killed. */
const consumerScreens = ({ end }: Stage): readonly Screen[] => [
  [[], [OLDEST, end - 1].map((offset) => [valueAt(2, offset), '.*', 2, offset])],
];

function openConsole({ kafka, directory }: Cluster): Monitor {
  // A private tmux server that ignores the user's configuration files.
  const env = { ...process.env, XDG_STATE_HOME: directory, XDG_CONFIG_HOME: directory };
  const tmux = async (...args: readonly string[]): Promise<string> =>
    (await run('tmux', ['-u', '-f', '/dev/null', '-S', path.join(directory, 'tmux'), ...args], { env })).stdout;
  let sessions = 0;
  const poll = async (words: string, screens: readonly Screen[]): Promise<readonly string[]> => {
    sessions += 1;
    const session = `kaskade-${sessions}`;
    await tmux('new-session', '-d', '-s', session, '-x', '200', '-y', '70', program, ...words.split(' '), '-b', kafka);
    for (const [keys, rows] of screens) {
      await tmux('send-keys', '-t', session, ...keys);
      const rowPatterns = rows.map((cells) => new RegExp(`\\s${cells.join(' +')}\\s`));
      let text = '';
      const isShown = await isMetInTime(async () => {
        text = await tmux('capture-pane', '-p', '-t', session);
        return rowPatterns.every((row) => row.test(text));
      });
      if (!isShown) return [`${rowPatterns.find((row) => !row.test(text))} is not on the screen:\n${text}`];
    }
    await tmux('kill-session', '-t', session);
    return [];
  };
  return {
    checkOutput: async (stage) => [
      ...(await poll('admin', adminScreens(stage))),
      ...(await poll(`consumer -t ${TOPIC} --partition 2:earliest -v string`, consumerScreens(stage))),
    ],
    // tmux has already exited with its last session, unless a screen check failed.
    close: () => tmux('kill-server').then(ignore, ignore),
  };
}

const ignore = (): void => undefined;
