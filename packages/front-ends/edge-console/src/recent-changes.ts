/**
 * Describes recent changes to topics, topic configuration and brokers for the console's overview page. It is a metadata
 * log publisher, and keeps in memory the changes since this gateway first loaded the cluster's metadata.
 *
 * Changes that arrive together, such as a thousand new topics, produce one entry per kind. Broker configuration values
 * are omitted, because some are secret.
 */
import type { Clock } from '@barnabas/common';
import { isSupportTopic } from '@barnabas/client/internals';
import { isSystemTopic } from '@barnabas/metadata';
import type { BrokerImage, ImageChanges, MetadataImage, MetadataPublisher } from '@barnabas/metadata';

export interface RecentChange {
  readonly atMs: number;
  /** At most MAX_NAMED topics. Empty if the change concerns a broker or the cluster. */
  readonly topics: readonly string[];
  /** The number of additional topics that are not listed. */
  readonly moreTopics: number;
  readonly broker: number | undefined;
  /** The text that follows the name, such as `was created with 6 partitions`. */
  readonly text: string;
}

const MAX_CHANGES = 100;
const MAX_NAMED = 3;
const MAX_VALUE = 80;

type Settings = ReadonlyMap<string, string>;

export class RecentChanges implements MetadataPublisher {
  readonly name = 'recent-changes';
  readonly #changes: RecentChange[] = [];
  #sinceMs: number | undefined;

  constructor(private readonly clock: Pick<Clock, 'now'>) {}

  /** Starts recording changes. */
  begin(): void {
    this.#sinceMs = this.clock.now();
  }

  /** Undefined until recording has started. */
  get sinceMs(): number | undefined {
    return this.#sinceMs;
  }

  /** Newest first. */
  get all(): readonly RecentChange[] {
    return [...this.#changes].reverse();
  }

  publish(changes: ImageChanges, image: MetadataImage): void {
    if (this.#sinceMs === undefined) return;
    this.#topicsChanged(changes);
    this.#settingsChanged(changes, image);
    for (const id of changes.changedBrokers) {
      const text = brokerChange(changes.base.brokers.get(id), image.brokers.get(id));
      if (text !== undefined) this.#add({ broker: id, text });
    }
    for (const id of changes.changedBrokerConfigs) {
      const keys = changedKeys(changes.base.configs.brokers.get(id), image.configs.brokers.get(id));
      const text = `${keys.join(', ')} changed`;
      if (keys.length > 0) this.#add({ broker: id === '' ? undefined : Number(id), text });
    }
  }

  #topicsChanged({ changedTopics, removedTopics }: ImageChanges): void {
    const byText = new Map<string, string[]>();
    const add = (topic: string, text: string) => {
      if (!isSystemTopic(topic) && !isSupportTopic(topic)) byText.set(text, [...(byText.get(text) ?? []), topic]);
    };
    for (const { name } of removedTopics.values()) add(name, 'deleted');
    for (const { topic, previous } of changedTopics) {
      const [now, before] = [topic.partitions.length, previous?.partitions.length];
      if (before === undefined) add(topic.name, `created with ${partitions(now)}`);
      else if (now > before) add(topic.name, `expanded from ${before} to ${partitions(now)}`);
    }
    for (const [text, topics] of byText) this.#add({ topics, text });
  }

  #settingsChanged({ base, changedTopicConfigs }: ImageChanges, { configs, topics }: MetadataImage): void {
    for (const topic of changedTopicConfigs) {
      const before = base.topics.named(topic);
      // A created or deleted topic is reported as such, not as a configuration change.
      if (
        before === undefined ||
        topics.named(topic)?.id !== before.id ||
        isSystemTopic(topic) ||
        isSupportTopic(topic)
      )
        continue;
      const now = configs.topics.get(topic);
      const all = changedKeys(base.configs.topics.get(topic), now).map((key) => {
        const value = now?.get(key);
        if (value === undefined) return `${key} reset to its default`;
        return `${key} set to ${value.length > MAX_VALUE ? `${value.slice(0, MAX_VALUE)}…` : value}`;
      });
      if (all.length > 0) this.#add({ topics: [topic], text: all.join(', ') });
    }
  }

  #add({ topics = [], broker, text }: { topics?: readonly string[]; broker?: number | undefined; text: string }): void {
    const named = topics.slice(0, MAX_NAMED);
    const moreTopics = topics.length - named.length;
    this.#changes.push({ atMs: this.clock.now(), topics: named, moreTopics, broker, text });
    if (this.#changes.length > MAX_CHANGES) this.#changes.shift();
  }
}

const partitions = (count: number) => (count === 1 ? '1 partition' : `${count} partitions`);

function changedKeys(before: Settings | undefined, now: Settings | undefined): readonly string[] {
  const keys = new Set([...(before?.keys() ?? []), ...(now?.keys() ?? [])]);
  return [...keys].filter((key) => before?.get(key) !== now?.get(key)).sort();
}

function brokerChange(before: BrokerImage | undefined, now: BrokerImage | undefined): string | undefined {
  if (now === undefined) return 'was removed from the cluster';
  if (before === undefined) return 'joined the cluster';
  if (before.fenced && !now.fenced) return 'is running';
  if (!before.fenced && now.fenced) return before.inControlledShutdown ? 'stopped' : 'stopped responding';
  if (!before.inControlledShutdown && now.inControlledShutdown) return 'is stopping';
  if (before.decommissioning !== now.decommissioning) {
    return now.decommissioning ? 'is being decommissioned' : 'is no longer being decommissioned';
  }
  return undefined;
}
