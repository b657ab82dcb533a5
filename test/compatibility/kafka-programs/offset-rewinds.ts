/** The last commit wins, even if it is lower than the previous one or comes from a new producer. */
import type { Cluster } from './cluster.js';
import { runTool } from './java.js';

const TOPIC = 'rewinds';
/** The commits of java/Rewinds.java, each with the group's offset after it. */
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
