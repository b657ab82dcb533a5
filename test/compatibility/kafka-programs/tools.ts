/** Runs Kafka's own command-line tools, and checks their output. */
import fs from 'node:fs';
import path from 'node:path';
import type { Cluster } from './cluster.js';
import { runTool } from './java.js';

/** Runs a tool of org.apache.kafka.tools. A failure or unexpected output is added to the problems. */
export const toolsAt =
  ({ kafka }: Cluster, problems: string[]) =>
  async (tool: string, words: string, expected: RegExp): Promise<void> => {
    const all = words.split(' ');
    // This tool takes its command before all options.
    const command = tool === 'ClusterTool' ? all.splice(0, 1) : [];
    const args = [...command, '--bootstrap-server', kafka, ...all];
    const { code, out } = await runTool(`org.apache.kafka.tools.${tool}`, ...args);
    if (code === 0 && expected.test(out)) return;
    problems.push(`${tool} ${words}: ended with ${code}, and ${expected.source} is not in\n${out.slice(0, 1_500)}`);
  };

export async function useTools(cluster: Cluster, step: (text: string) => void): Promise<readonly string[]> {
  const problems: string[] = [];
  const run = toolsAt(cluster, problems);
  const cuts = path.join(cluster.directory, 'cuts.json');
  fs.writeFileSync(cuts, JSON.stringify({ version: 1, partitions: [{ topic: 'tools', partition: 0, offset: 2 }] }));

  await run(
    'TopicCommand',
    '--create --topic tools --partitions 1 --config retention.ms=3600000',
    /Created topic tools/,
  );
  await run('TopicCommand', '--alter --topic tools --partitions 2', /^/);
  await run('TopicCommand', '--describe --topic tools', /PartitionCount: 2.*Configs: retention\.ms=3600000/);
  const producer = cluster.client.producer();
  for (const value of ['a', 'b', 'c']) await producer.send({ topic: 'tools', partition: 0, value });
  await producer.close();
  await run('GetOffsetShell', '--topic tools', /tools:0:3\s+tools:1:0/);
  await run('GetOffsetShell', '--topic tools --time earliest-local', /tools:0:0\s+tools:1:0/);
  await run('GetOffsetShell', '--topic tools --time latest-tiered', /^/);

  const topicArgs = '--entity-type topics --entity-name tools';
  await run('ConfigCommand', `--alter ${topicArgs} --add-config retention.ms=7200000`, /Completed updating/);
  await run('ConfigCommand', `--describe ${topicArgs}`, /^ +retention\.ms=7200000 .*DYNAMIC_TOPIC_CONFIG/m);
  await run(
    'ConfigCommand',
    '--describe --all --entity-type brokers --entity-name 1',
    /offsets\.retention\.minutes=10080/,
  );

  const userArgs = '--entity-type users --entity-name ann';
  await run('ConfigCommand', `--alter ${userArgs} --add-config SCRAM-SHA-256=[password=secret]`, /Completed updating/);
  await run('ConfigCommand', `--alter ${userArgs} --add-config producer_byte_rate=1024`, /Completed updating/);
  await run('ConfigCommand', `--describe ${userArgs}`, /producer_byte_rate=1024\.0[^]*SCRAM-SHA-256=iterations=4096/);
  const metrics = '--metrics org.apache.kafka.consumer. --interval 1000';
  await run('ClientMetricsCommand', `--alter --name consumers ${metrics}`, /Altered client metrics/);
  await run('MetadataQuorumCommand', 'describe --status', /CurrentVoters: +\[{"id": 1,/);
  await run('FeatureCommand', 'describe', /metadata\.version/);

  const consumer = 'consumer.ConsoleConsumer';
  await run(consumer, '--topic tools --group readers --from-beginning --max-messages 3', /a\s+b\s+c/);
  const groups = 'consumer.group.ConsumerGroupCommand';
  await run(groups, '--list --state --type', /readers +Consumer +Empty/);
  await run(groups, '--describe --group readers', /readers +tools +0 +3 +3 +0/);
  await run(groups, '--reset-offsets --group readers --topic tools --to-offset 1 --execute', /readers +tools +0 +1/);
  await run(groups, '--describe --group readers', /readers +tools +0 +1 +3 +2/);
  await run(groups, '--delete --group readers', /successful/);

  const shares = 'consumer.group.ShareGroupCommand';
  await run(shares, '--reset-offsets --group workers --topic tools --to-earliest --execute', /workers +tools +0 +0/);
  await run(shares, '--describe --group workers', /workers +tools +0 +0 +3/);
  const workersGroupArgs = '--entity-type groups --entity-name workers';
  await run(
    'ConfigCommand',
    `--alter ${workersGroupArgs} --add-config share.auto.offset.reset=latest`,
    /Completed updating/,
  );
  await run('ConfigCommand', `--describe ${workersGroupArgs}`, /share\.auto\.offset\.reset=latest/);
  await run(shares, '--delete-offsets --group workers --topic tools', /Successful/);
  await run(shares, '--delete --group workers', /successful/);

  await run('DeleteRecordsCommand', `--offset-json-file ${cuts}`, /tools-0\s+low_watermark: 2/);
  await run('GetOffsetShell', '--topic tools --time earliest', /tools:0:2/);
  await run('LogDirsCommand', '--describe --topic-list tools', /"partition":"tools-0"/);
  await run('TopicCommand', '--delete --topic tools', /^/);
  step('the tools printed the expected output');
  return problems;
}
