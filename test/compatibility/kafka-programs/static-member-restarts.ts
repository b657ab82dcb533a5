/**
 * Three static members (group.instance.id) of Kafka's classic protocol restart in turn. Each gets its partitions back,
 * and the others are not interrupted.
 */
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { waitFor } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram } from './java.js';

const [GROUP, TOPIC] = ['steady', 'steadily'];
const NAMES = ['ann', 'bob', 'olga'];
const PARTITIONS = 2 * NAMES.length;
/** Members send a heartbeat every 200 ms. The absence of a rebalance can only be observed by waiting. */
const SILENCE_MS = 1_000;

export async function restartMembers(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory, kafka } = cluster;
  await client.admin().createTopics([{ name: TOPIC, partitions: PARTITIONS }]);
  const begin = (name: string): JavaProgram => {
    const config = [
      'group.protocol=classic',
      `group.instance.id=${name}`,
      'heartbeat.interval.ms=200',
      'session.timeout.ms=600000',
    ];
    return new JavaProgram('Member', [kafka, GROUP, TOPIC, ...config], path.join(directory, `${name}.log`));
  };
  const programs = new Map(NAMES.map((name) => [name, begin(name)]));
  try {
    const isEven = async () => [...programs.values()].every(({ lines }) => sharesOf(lines).length === 2);
    await waitFor('an even assignment', isEven);
    step(`${GROUP}: each member has its share`);
    const problems: string[] = [];
    for (const name of NAMES) {
      const old = programs.get(name);
      const before = new Map([...programs].map(([other, { lines }]) => [other, lines.length]));
      const share = sharesOf(old?.lines ?? []).join(' ');
      await old?.end('SIGTERM');
      const next = begin(name);
      programs.set(name, next);
      await next.waitForLine(/^\+/);
      await sleep(SILENCE_MS);
      const now = sharesOf(next.lines).join(' ');
      if (now !== share) problems.push(`${GROUP}: ${name} had ${share}, and has ${now}`);
      for (const [other, { lines }] of programs) {
        const newLines = other === name ? [] : lines.slice(before.get(other));
        if (newLines.length > 0)
          problems.push(`${GROUP}: while ${name} restarted, ${other} heard ${newLines.join(' ')}`);
      }
    }
    step(`${GROUP}: all members have restarted`);
    return problems;
  } finally {
    await Promise.all([...programs.values()].map((program) => program.end('SIGTERM')));
  }
}

/** A member's current assignment, derived from its output. */
function sharesOf(lines: readonly string[]): readonly string[] {
  const held = new Set<string>();
  for (const line of lines) {
    if (line.startsWith('+')) held.add(line.slice(1));
    else held.delete(line.slice(1));
  }
  return [...held].sort();
}
