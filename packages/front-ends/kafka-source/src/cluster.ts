/**
 * Tracks the brokers of an Apache Kafka cluster, with one connection to each for short requests. Fetches block at the
 * broker until records arrive, so they use separate connections.
 */
import { formatAddress } from '@barnabas/common/config';
import type { Address } from '@barnabas/common/config';
import type { Timers } from '@barnabas/common';
import type { MetadataResponse } from '@barnabas/kafka/messages';
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { KafkaApi } from './api.js';
import { KafkaConnection, kafkaError } from './connection.js';
import type { KafkaSecurity } from './connection.js';
import { FIND_COORDINATOR, METADATA } from './requests.js';
import type { KafkaPartition, KafkaPartitionResult } from './requests.js';

export interface KafkaClusterOptions {
  readonly bootstrap: readonly Address[];
  readonly clientId: string;
  readonly security: KafkaSecurity;
  readonly timers: Timers;
}

type Purpose = 'queries' | 'fetches';

const TIMEOUT_MS = 10_000;

export class KafkaCluster {
  readonly #options: KafkaClusterOptions;
  readonly #connections = new Map<string, KafkaConnection>();
  readonly #addresses = new Map<number, Address>();
  /** The leader of each partition, from the latest metadata. */
  readonly #leaders = new Map<string, number>();
  /** Unresponsive addresses. They are tried last, because each would cost every request a timeout. */
  readonly #silent = new Set<string>();
  #isClosed = false;

  constructor(options: KafkaClusterOptions) {
    this.#options = options;
  }

  /** Fetches the metadata of these topics, or of all topics, from any broker that responds. */
  async metadata(topics: readonly string[] | undefined): Promise<MetadataResponse> {
    const requested = topics?.map((name) => ({ name })) ?? null;
    const metadata = await this.any(METADATA, { topics: requested, allowAutoTopicCreation: false });
    // Forget removed brokers, so that they are no longer queried for groups.
    this.#addresses.clear();
    for (const { nodeId, host, port } of metadata.brokers) this.#addresses.set(nodeId, { host, port });
    for (const { name, partitions } of metadata.topics) {
      for (const { partitionIndex, leaderId } of partitions) this.#leaders.set(`${partitionIndex}/${name}`, leaderId);
    }
    return metadata;
  }

  async any<Req, Res>(api: KafkaApi<Req, Res>, request: Req): Promise<Res> {
    let failure = new BarnabasError('BROKER_NOT_AVAILABLE', 'No Kafka bootstrap server is configured for the mirror');
    const isSilent = (address: Address): boolean => this.#silent.has(formatAddress(address));
    const addresses = [...this.#addresses.values(), ...this.#options.bootstrap];
    for (const address of [...addresses.filter((item) => !isSilent(item)), ...addresses.filter(isSilent)]) {
      try {
        const response = await this.#connection(address, 'queries').call(api, request);
        this.#silent.delete(formatAddress(address));
        return response;
      } catch (thrown) {
        failure = toBarnabasError(thrown);
        if (failure.errorName !== 'NETWORK_EXCEPTION') throw failure;
        this.#silent.add(formatAddress(address));
      }
    }
    throw failure;
  }

  async at<Req, Res>(
    brokerId: number,
    api: KafkaApi<Req, Res>,
    request: Req,
    purpose: Purpose = 'queries',
  ): Promise<Res> {
    const address = this.#addresses.get(brokerId);
    if (address === undefined)
      throw new BarnabasError('BROKER_NOT_AVAILABLE', `Kafka broker ${brokerId} is not in the cluster’s metadata`);
    return this.#connection(address, purpose).call(api, request);
  }

  /** Sends the request to every current broker. */
  async all<Req, Res>(api: KafkaApi<Req, Res>, request: Req): Promise<Res[]> {
    const { brokers } = await this.metadata([]);
    return Promise.all(brokers.map(({ nodeId }) => this.at(nodeId, api, request)));
  }

  /** Sends the request to a group's coordinator. */
  async coordinator<Req, Res>(groupId: string, api: KafkaApi<Req, Res>, request: Req): Promise<Res> {
    const { errorCode, nodeId } = await this.any(FIND_COORDINATOR, { key: groupId });
    if (errorCode !== 0) throw kafkaError(errorCode, `the coordinator of group ${groupId}`);
    return this.at(nodeId, api, request);
  }

  /** The leader of a partition; throws LEADER_NOT_AVAILABLE. */
  async leader({ topic, partition }: KafkaPartition): Promise<number> {
    const key = `${partition}/${topic}`;
    if (!this.#leaders.has(key)) await this.metadata([topic]);
    const leader = this.#leaders.get(key);
    if (leader !== undefined && leader >= 0 && this.#addresses.has(leader)) return leader;
    this.forget({ topic, partition });
    throw new BarnabasError(
      'LEADER_NOT_AVAILABLE',
      `Partition ${partition} of ${topic} has no leader in the Kafka cluster`,
    );
  }

  /** Forgets the partition's leader, which is looked up again at the next request. */
  forget({ topic, partition }: KafkaPartition): void {
    this.#leaders.delete(`${partition}/${topic}`);
  }

  /** Sends one request to each leader. Returns the results in input order, with an error for each failed entry. */
  async leaders<Req extends KafkaPartition, Res extends KafkaPartitionResult>(
    api: KafkaApi<readonly Req[], readonly Res[]>,
    queries: readonly Req[],
  ): Promise<readonly (Res | BarnabasError)[]> {
    const byLeader = new Map<number, Req[]>();
    const responses = new Map<Req, Res | BarnabasError>();
    for (const query of queries) {
      try {
        const leader = await this.leader(query);
        byLeader.set(leader, [...(byLeader.get(leader) ?? []), query]);
      } catch (error) {
        responses.set(query, toBarnabasError(error));
      }
    }
    await Promise.all(
      [...byLeader].map(async ([leader, own]) => {
        try {
          const results = await this.at(leader, api, own);
          for (const query of own) responses.set(query, this.#resultFor(query, results));
        } catch (error) {
          for (const query of own) {
            this.forget(query);
            responses.set(query, toBarnabasError(error));
          }
        }
      }),
    );
    return queries.map((query) => responses.get(query) ?? missingResult(query));
  }

  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections.values()) connection.close();
    this.#connections.clear();
  }

  #resultFor<Res extends KafkaPartitionResult>(query: KafkaPartition, results: readonly Res[]): Res | BarnabasError {
    const { topic, partition } = query;
    const result = results.find((candidate) => candidate.topic === topic && candidate.partition === partition);
    if (result === undefined) return missingResult(query);
    if (result.errorCode === 0) return result;
    this.forget(query);
    return kafkaError(result.errorCode, `partition ${partition} of ${topic} in the Kafka cluster`);
  }

  #connection(address: Address, purpose: Purpose): KafkaConnection {
    if (this.#isClosed) throw new BarnabasError('NETWORK_EXCEPTION', 'The connection to the Kafka cluster is closed');
    const key = `${purpose} ${formatAddress(address)}`;
    const existingConnection = this.#connections.get(key);
    if (existingConnection?.isOver === false) return existingConnection;
    const { clientId, security, timers } = this.#options;
    const connection = new KafkaConnection({ ...address, clientId, security, timers, timeoutMs: TIMEOUT_MS });
    this.#connections.set(key, connection);
    return connection;
  }
}

function missingResult({ topic, partition }: KafkaPartition): BarnabasError {
  return new BarnabasError(
    'NETWORK_EXCEPTION',
    `Kafka’s response has no result for partition ${partition} of ${topic}`,
  );
}
