/**
 * Finds the instance that owns a partition, from the group's assignment. Each member's client id ends with the address
 * at which the instance serves queries.
 */
import type { Admin, GroupDescription } from '@barnabas/client';
import { expectedPartitions } from './standbys.js';

const SEPARATOR = '@';

/** The client id of an instance that answers queries at `server`. */
export const clientIdOf = (name: string, server: string): string => `${name}${SEPARATOR}${server}`;

const serverIn = (clientId: string): string | undefined => {
  const at = clientId.lastIndexOf(SEPARATOR);
  return at === -1 ? undefined : clientId.slice(at + 1);
};

const nameOf = ({ instanceId, memberId }: GroupDescription['members'][number]): string => instanceId || memberId;

interface Place {
  readonly topic: string;
  readonly partition: number;
}

export interface GroupView {
  readonly epoch: number;
  /** Static members by their instance ids, others by their member ids, in the order in which they get partitions. */
  readonly members: readonly string[];
  /** Partitions that the member has, or is about to get: see `partitionName`. */
  readonly target: ReadonlySet<string>;
}

export const partitionName = (topic: string, partition: number): string => `${topic}-${partition}`;

/** An answer of the group is used for so long. */
const REFRESH_MS = 1_000;

export class Instances {
  #asked: Promise<GroupDescription | undefined> | undefined;
  #askedAt = 0;

  constructor(
    private readonly groupId: string,
    private readonly admin: Pick<Admin, 'describeGroups'>,
    private readonly now: () => number,
  ) {}

  /** The address of the instance that has a partition; undefined while it moves, or if the instance has none. */
  async serverOf(topic: string, partition: number): Promise<string | undefined> {
    const isIt = (one: Place): boolean => one.topic === topic && one.partition === partition;
    return (await this.all()).find(({ partitions }) => partitions.some(isIt))?.server;
  }

  /** All instances, with what they read. */
  async all(): Promise<readonly { readonly server: string | undefined; readonly partitions: readonly Place[] }[]> {
    return ((await this.group())?.members ?? []).map(({ clientId, assignment: partitions }) => {
      return { server: serverIn(clientId), partitions };
    });
  }

  /** Addresses of the members that copy the task of a partition, one of `partitions`, which they do not have. */
  async standbyServersOf(topic: string, partition: number, partitions: number, copies: number): Promise<string[]> {
    if (copies === 0) return [];
    const members = (await this.group())?.members ?? [];
    const names = members.map(nameOf).sort();
    const others = members.filter(
      (member) =>
        expectedPartitions(names, nameOf(member), partitions, copies).has(partition) &&
        !member.assignment.some((one) => one.topic === topic && one.partition === partition),
    );
    return others.flatMap(({ clientId }) => serverIn(clientId) ?? []);
  }

  /** The group as the member of this name sees it. */
  async seenBy(name: string): Promise<GroupView> {
    const { epoch = -1, members = [] } = (await this.group()) ?? {};
    const target = members.find((member) => nameOf(member) === name)?.target ?? [];
    return {
      epoch,
      members: members.map(nameOf).sort(),
      target: new Set(target.map(({ topic, partition }) => partitionName(topic, partition))),
    };
  }

  /** As the group was within the last second. */
  group(): Promise<GroupDescription | undefined> {
    if (this.#asked === undefined || this.now() - this.#askedAt >= REFRESH_MS) {
      this.#askedAt = this.now();
      this.#asked = this.admin.describeGroups([this.groupId]).then(([group]) => group);
      this.#asked.catch(() => (this.#asked = undefined));
    }
    return this.#asked;
  }
}
