/**
 * The state that each forwarded admin change overwrites, so that a late change cannot undo a newer one.
 * Protocol: docs/protocols/wire.md, section 10.
 */
import { v1 } from '@barnabas/protocol';
import type { WriteTarget, WriteTargets } from '@barnabas/rpc';

const topic = (name: string): WriteTarget => ({ resource: `${v1.ConfigResourceType.TOPIC} ${name}` });
const broker = ({ brokerId }: { readonly brokerId: number }): WriteTarget[] => [{ resource: `broker ${brokerId}` }];
const voters = (): WriteTarget[] => [{ resource: 'voters' }];

export const ADMIN_WRITES: WriteTargets<v1.AdminServiceDefinition> = {
  createTopics: ({ topics, validateOnly }) => (validateOnly ? [] : topics.map(({ name }) => topic(name))),
  deleteTopics: ({ names }) => names.map(topic),
  createPartitions: ({ topics }) => topics.map(({ name }) => ({ ...topic(name), parts: [] })),
  incrementalAlterConfigs: ({ resources, validateOnly }) =>
    (validateOnly ? [] : resources).map(({ resource, ops }) => ({
      resource: `${resource?.type} ${resource?.name}`,
      parts: ops.map(({ key }) => key),
    })),
  alterPartitionReassignments: ({ partitions }) =>
    partitions.map(({ topic: name, partition }) => ({ ...topic(name), parts: [`${partition}`] })),
  decommissionBroker: broker,
  unregisterBroker: broker,
  alterHealing: () => [{ resource: 'healing' }],
  addVoter: voters,
  removeVoter: voters,
  updateFeatures: () => [{ resource: 'features' }],
  alterMirrors: ({ link, topics }) => [{ resource: `link ${link}`, ...(topics.length > 0 && { parts: topics }) }],
};
