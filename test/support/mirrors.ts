/** Common helpers for tests of mirrored clusters. */
import type { BarnabasClient, MirrorProgress } from '@barnabas/client';

export async function link(
  client: BarnabasClient,
  name: string,
  source: string,
  configs: Readonly<Record<string, string>> = {},
): Promise<void> {
  const entries = { 'bootstrap.servers': source, 'refresh.interval.ms': '100', ...configs };
  const ops = Object.entries(entries).map(([key, value]) => ({ key, value }));
  await client.admin().incrementalAlterConfigs([{ resource: { type: 'mirror', name }, ops }]);
}

/** The end offset of partition 0, or undefined while the topic does not exist. */
export async function endOf(client: BarnabasClient, topic: string): Promise<number | undefined> {
  const [end] = await client
    .admin()
    .listOffsets([{ topic, partition: 0, spec: 'latest' }], { timeoutMs: 1_000 })
    .catch(() => []);
  return end?.offset;
}

/** The progress of the mirror's partition 0. */
export async function progressOf(client: BarnabasClient, topic: string): Promise<MirrorProgress | undefined> {
  const [partition] = await client.admin().describeReplicas({ topics: [{ topic }] });
  return partition?.mirror;
}

export async function problemsOf(client: BarnabasClient, name: string): Promise<string> {
  const { links } = await client.admin().describeMirrors({ links: [name] });
  return links.flatMap(({ problems }) => problems).join('; ');
}
