/** The last commit counts: below the one before, after the group has gone back, and from a producer that has just begun. */
import type { Cluster } from './cluster.js';
import { runTool } from './java.js';

const TOPIC = 'rewinds';
/** Those of java/Rewinds.java, each with what the group has after it. */
const EXPECTED = [50, 10, 20, 30, 5, 6, 3, 40, 2].map((offset) => `${offset} ${offset}\n`).join('');

export async function rewindOffsets(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  await cluster.client.admin().createTopics([{ name: TOPIC, partitions: 1 }]);
  const problems: string[] = [];
  for (const protocol of ['classic', 'consumer']) {
    const { out } = await runTool('Rewinds', cluster.kafka, TOPIC, protocol);
    if (out !== EXPECTED) problems.push(`${TOPIC}: in ${protocol} not every commit is the group's offset:\n${out}`);
  }
  step(`${TOPIC}: offsets have gone back and forth`);
  return problems;
}
