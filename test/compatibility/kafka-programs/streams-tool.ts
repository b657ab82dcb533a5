/** kafka-streams-groups.sh, with an application of Kafka Streams whose tasks the coordinator assigns. */
import path from 'node:path';
import { isMetInTime } from '../../support/until.js';
import type { Cluster } from './cluster.js';
import { JavaProgram, runTool } from './java.js';

const APPLICATION = 'described';

export async function useStreamsTool(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const { client, directory, kafka } = cluster;
  const problems: string[] = [];
  const tool = (words: string) =>
    runTool('org.apache.kafka.tools.streams.StreamsGroupCommand', '--bootstrap-server', kafka, ...words.split(' '));
  const run = async (words: string, expected: RegExp): Promise<void> => {
    const { code, out } = await tool(words);
    if (code === 0 && expected.test(out)) return;
    problems.push(
      `streams groups ${words}: ended with ${code}, and ${expected.source} is not in\n${out.slice(0, 1_500)}`,
    );
  };
  const state = path.join(directory, `${APPLICATION}.state`);
  await client.admin().createTopics(['in', 'out'].map((end) => ({ name: `${APPLICATION}-${end}`, partitions: 2 })));
  const program = new JavaProgram('Counts', [kafka, APPLICATION, 'at_least_once', state, 'streams'], `${state}.log`);
  try {
    await program.waitForLine('RUNNING');
    const producer = client.producer();
    for (const value of ['a', 'b', 'a']) await producer.send({ topic: `${APPLICATION}-in`, partition: 0, value });
    await producer.close();
    const groupArgs = `--describe --group ${APPLICATION}`;
    const read = new RegExp(`${APPLICATION} +${APPLICATION}-in +0 +3 +0 +3 +0`);
    await isMetInTime(async () => read.test((await tool(`${groupArgs} --verbose`)).out));
    await run(groupArgs, new RegExp(`${APPLICATION} +${APPLICATION}-in +0 +0`));
    await run('--list', new RegExp(APPLICATION));
    await run('--list --state', new RegExp(`${APPLICATION} +Stable`));
    await run(`${groupArgs} --offsets --verbose`, read);
    await run(`${groupArgs} --state`, new RegExp(`${APPLICATION} .* Stable +1`));
    await run(`${groupArgs} --state --verbose`, new RegExp(`${APPLICATION} .* Stable +\\d+ +\\d+ +1`));
    await run(`${groupArgs} --members`, /ACTIVE.*0:\[0,1\].*1:\[0,1\]/);
    await run(`${groupArgs} --members --verbose`, /ACTIVE/);
  } finally {
    await program.end('SIGTERM');
  }
  const isEmpty = new RegExp(`${APPLICATION} +Empty`);
  await isMetInTime(async () => isEmpty.test((await tool('--list --state')).out));
  const topicArgs = `--group ${APPLICATION} --input-topic ${APPLICATION}-in`;
  await run(`--reset-offsets ${topicArgs}:0 --to-earliest --execute`, new RegExp(`${APPLICATION}-in +0 +0`));
  await run(`--delete-offsets ${topicArgs}`, /[Ss]uccessful/);
  await run(`--delete --group ${APPLICATION}`, /successful/);
  step('the streams group tool printed the expected output');
  return problems;
}
