/**
 * MetadataService/WatchMetadata: sends the current state, then each change as it is committed.
 *
 * A slow watcher costs no memory. Nothing is queued while its transport is full. Once the transport drains, the watcher
 * gets the complete latest state (`full`) instead of the changes that it missed.
 *
 * Errors: BROKER_NOT_AVAILABLE until this node has metadata and after it stops, INVALID_REQUEST for too many names,
 * MESSAGE_TOO_LARGE if the state does not fit into a message.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { v1 } from '@barnabas/protocol';
import type { ResponseStream } from '@barnabas/rpc';
import type { ImageChanges, MetadataImage, MetadataPublisher, MetadataSource, TopicImage } from '@barnabas/metadata';
import { minPartitionBytes, requireFit } from './topic-pages.js';
import { allBrokers, allTopics, brokerMessage, topicMessage } from './views.js';

/** The state of one watch stream. */
interface Watcher {
  readonly stream: ResponseStream<v1.WatchMetadataResponse>;
  /** The watched topics, or undefined for all. */
  readonly names: ReadonlySet<string> | undefined;
  /** The transport is full. */
  blocked: boolean;
  /** The metadata changed while the transport was full. */
  hasMissedChanges: boolean;
  controllerId: number;
  /** The listener that the watcher connected to. It determines which broker addresses are sent. */
  readonly listener: string;
}

export class MetadataWatches implements MetadataPublisher {
  readonly name = 'metadata watches';
  readonly #watchers = new Set<Watcher>();
  #isStopped = false;

  constructor(private readonly source: MetadataSource) {}

  get size(): number {
    return this.#watchers.size;
  }

  add(names: readonly string[], stream: ResponseStream<v1.WatchMetadataResponse>, listener = ''): void {
    if (this.#isStopped) throw stopping();
    const watched = names.length === 0 ? undefined : new Set(names);
    if (watched === undefined) requireFit(this.source.image.topics.values(), minPartitionBytes);
    const watcher: Watcher = {
      stream,
      names: watched,
      blocked: false,
      hasMissedChanges: false,
      controllerId: -1,
      listener,
    };
    this.#watchers.add(watcher);
    stream.handle({
      onMessage() {},
      onDrain: () => {
        watcher.blocked = false;
        if (watcher.hasMissedChanges) this.#sendFull(watcher);
      },
      onClose: () => this.#watchers.delete(watcher),
    });
    this.#sendFull(watcher);
  }

  publish(changes: ImageChanges, image: MetadataImage): void {
    // Most watchers watch all topics, so those on the same listener share one message.
    const shared = new Map<string, v1.WatchMetadataResponse>();
    for (const watcher of this.#watchers) {
      if (watcher.blocked) {
        watcher.hasMissedChanges = true;
        continue;
      }
      const { names, listener } = watcher;
      const known = names === undefined ? shared.get(listener) : undefined;
      const message = known ?? this.#change(changes, image, listener, names);
      if (names === undefined) shared.set(listener, message);
      if (!isEmpty(message) || watcher.controllerId !== message.controllerId) this.#send(watcher, message);
    }
  }

  controllerChanged(): void {
    const message = this.#message(this.source.image);
    for (const watcher of this.#watchers) {
      if (watcher.blocked) watcher.hasMissedChanges = true;
      else if (watcher.controllerId !== message.controllerId) this.#send(watcher, message);
    }
  }

  /** Ends all streams cleanly and rejects new ones, so that watchers move to another node. */
  stop(): void {
    this.#isStopped = true;
    for (const watcher of this.#watchers) watcher.stream.end();
    this.#watchers.clear();
  }

  #sendFull(watcher: Watcher): void {
    const { image } = this.source;
    const { names, listener } = watcher;
    const topics =
      names === undefined ? allTopics(image) : namedTopics(image, names).map((topic) => topicMessage(image, topic));
    const removedTopics = [...(names ?? [])].filter((name) => image.topics.named(name) === undefined);
    const brokers = allBrokers(image, listener);
    watcher.hasMissedChanges = false;
    this.#send(watcher, { ...this.#message(image), full: true, brokers, topics, removedTopics });
  }

  #send(watcher: Watcher, message: v1.WatchMetadataResponse): void {
    watcher.controllerId = message.controllerId;
    watcher.blocked = !watcher.stream.write(message);
  }

  #change(
    changes: ImageChanges,
    image: MetadataImage,
    listener: string,
    names?: ReadonlySet<string>,
  ): v1.WatchMetadataResponse {
    const watched = (topic: TopicImage) => names === undefined || names.has(topic.name);
    const message = this.#message(image);
    for (const { topic } of changes.changedTopics) if (watched(topic)) message.topics.push(topicMessage(image, topic));
    for (const topic of changes.removedTopics.values()) {
      // A topic that was recreated under the same name appears in `topics` with its new id.
      if (watched(topic) && image.topics.named(topic.name) === undefined) message.removedTopics.push(topic.name);
    }
    for (const id of changes.changedBrokers) {
      const broker = image.brokers.get(id);
      if (broker === undefined) message.removedBrokers.push(id);
      else message.brokers.push(brokerMessage(broker, listener));
    }
    return message;
  }

  #message(image: MetadataImage): v1.WatchMetadataResponse {
    return {
      full: false,
      clusterId: image.clusterId,
      controllerId: this.source.controllerId,
      brokers: [],
      removedBrokers: [],
      topics: [],
      removedTopics: [],
      metadataOffset: image.offset,
    };
  }
}

function namedTopics(image: MetadataImage, names: ReadonlySet<string>): TopicImage[] {
  return [...names].flatMap((name) => image.topics.named(name) ?? []);
}

function stopping(): BarnabasError {
  return new BarnabasError('BROKER_NOT_AVAILABLE', 'This node is shutting down. Watch metadata on another node.');
}

function isEmpty(message: v1.WatchMetadataResponse): boolean {
  const { topics, removedTopics, brokers, removedBrokers } = message;
  return topics.length + removedTopics.length + brokers.length + removedBrokers.length === 0;
}
