/**
 * Resolves members' subscriptions against the metadata: topics by name and pattern, their partitions and racks, and a
 * hash that detects changes to any of these.
 *
 * The topics that match a pattern are not persisted, since any coordinator can derive them from the metadata. The hash
 * is persisted. If a coordinator sees different metadata than its predecessor, the hash differs and the group gets a
 * new assignment.
 */
import { runToEnd } from '@barnabas/common';
import type { Steps } from '@barnabas/common';
import type { MetadataImage, TopicImage } from '@barnabas/metadata';
import { isInternalTopic } from '@barnabas/metadata';
import { TopicPattern } from '@barnabas/protocol';
import type { AssignorTopic } from './assignors/assignor.js';
import { sortedMembers } from './state/group-image.js';
import type { GroupImage, MemberImage } from './state/group-image.js';

type Subscription = Pick<MemberImage, 'topicNames' | 'topicPattern'>;

/** The topics that each member's subscription resolves to, sorted by id. */
export interface ResolvedSubscriptions {
  readonly topicIdsOf: (member: Subscription) => ReadonlySet<string>;
  readonly topics: ReadonlyMap<string, AssignorTopic>;
  readonly hash: number;
}

/** The patterns in use, with the topics that they match in the latest image. */
export class PatternTable {
  readonly #patterns = new Map<string, ResolvedPattern>();
  /** The pattern of the latest request. It enters the table only when a member uses it. */
  #checked: TopicPattern | undefined;

  /** Compiles a request's pattern ahead of its decision, which cannot yield. Throws INVALID_REGULAR_EXPRESSION. */
  *compile(source: string): Steps<TopicPattern> {
    return this.find(source) ?? (yield* TopicPattern.fromRequestInSteps(source));
  }

  /** Compiles the patterns of a loaded shard ahead of its first decision. */
  *load(sources: Iterable<string>): Steps {
    for (const source of sources) {
      if (source === '') continue;
      this.#add(source, yield* storedPattern(source));
      yield;
    }
  }

  /** Returns the pattern if it is compiled and valid. */
  find(source: string): TopicPattern | undefined {
    const pattern = this.#checked?.source === source ? this.#checked : this.#patterns.get(source)?.pattern;
    return pattern instanceof TopicPattern ? pattern : undefined;
  }

  /** Throws INVALID_REGULAR_EXPRESSION. */
  check(source: string, compiled?: TopicPattern): void {
    this.#checked = this.find(source) ?? compiled ?? TopicPattern.fromRequest(source);
  }

  #add(source: string, pattern: NameMatcher): ResolvedPattern {
    const entry: ResolvedPattern = { pattern, idsByName: undefined, matched: new Set() };
    this.#patterns.set(source, entry);
    return entry;
  }

  /** The result changes with the next call for another image. */
  topicsOf(source: string, image: MetadataImage): ReadonlySet<string> {
    const entry = this.#patterns.get(source) ?? this.#add(source, this.find(source) ?? runToEnd(storedPattern(source)));
    resolveTopics(entry, image);
    return entry.matched;
  }

  /** Drops all patterns except `sources`, those that members still use. */
  retain(sources: ReadonlySet<string>): void {
    this.#checked = undefined;
    for (const source of this.#patterns.keys()) if (!sources.has(source)) this.#patterns.delete(source);
  }
}

type NameMatcher = Pick<TopicPattern, 'matches'>;

/**
 * An earlier release may have stored a pattern that this one rejects. It must not stop the coordinator: it matches
 * nothing, and its member gets INVALID_REGULAR_EXPRESSION when it sends the pattern again.
 */
function* storedPattern(source: string): Steps<NameMatcher> {
  try {
    return yield* TopicPattern.compileInSteps(source);
  } catch {
    return { matches: () => false };
  }
}

interface ResolvedPattern {
  readonly pattern: NameMatcher;
  /** The topics that `matched` reflects. */
  idsByName: MetadataImage['topics']['idsByName'] | undefined;
  readonly matched: Set<string>;
}

/** Tests only the names of topics that were created since the last call. */
function resolveTopics(resolved: ResolvedPattern, { topics: { idsByName } }: MetadataImage): void {
  const { pattern, matched, idsByName: before } = resolved;
  if (before === idsByName) return;
  for (const name of before === undefined ? idsByName.keys() : idsByName.keysChangedSince(before)) {
    if (idsByName.has(name) && !isInternalTopic(name) && pattern.matches(name)) matched.add(name);
    else matched.delete(name);
  }
  resolved.idsByName = idsByName;
}

/** Cached, because every assignment needs it for every member. The list outlives changes to the member's assignment. */
const listIds = new WeakMap<Subscription['topicNames'], string>();

/** Equal for equal subscriptions. */
function idOf({ topicNames, topicPattern }: Subscription): string {
  let id = listIds.get(topicNames);
  if (id === undefined) listIds.set(topicNames, (id = JSON.stringify(topicNames)));
  return id + topicPattern;
}

export function resolveSubscriptions(
  group: GroupImage,
  image: MetadataImage,
  patterns: PatternTable,
): ResolvedSubscriptions {
  const sets = new Map<string, ReadonlySet<string>>();
  const topicIdsOf = (member: Subscription): ReadonlySet<string> => {
    // Members usually have identical subscriptions, so they share one set.
    const id = idOf(member);
    let shared = sets.get(id);
    if (shared === undefined) sets.set(id, (shared = topicIds(member, image, patterns)));
    return shared;
  };
  const topics = new Map<string, TopicView>();
  for (const subscribed of new Set(sortedMembers(group).map(topicIdsOf))) {
    for (const topicId of subscribed) {
      const topic = topics.has(topicId) ? undefined : image.topics.withId(topicId);
      if (topic !== undefined) topics.set(topicId, viewOf(topic, image));
    }
  }
  return { topicIdsOf, topics, hash: hashOf(topics) };
}

/** Whether a member's subscription covers the topic, whether or not the topic exists. */
export function subscribesTo(
  member: Subscription,
  topicName: string,
  image: MetadataImage,
  patterns: PatternTable,
): boolean {
  if (member.topicNames.includes(topicName)) return true;
  return member.topicPattern !== '' && patterns.topicsOf(member.topicPattern, image).has(topicName);
}

function topicIds(member: Subscription, image: MetadataImage, patterns: PatternTable): ReadonlySet<string> {
  const names = new Set(member.topicNames);
  if (member.topicPattern !== '') for (const name of patterns.topicsOf(member.topicPattern, image)) names.add(name);
  const ids: string[] = [];
  for (const name of names) {
    const topic = image.topics.named(name);
    if (topic !== undefined) ids.push(topic.id);
  }
  return new Set(ids.sort());
}

class TopicView implements AssignorTopic {
  readonly #racks = new Map<number, ReadonlySet<string>>();
  #hash: number | undefined;

  constructor(
    private readonly topic: TopicImage,
    readonly brokers: MetadataImage['brokers'],
  ) {}

  /** Hash of the partition count and the partitions' racks. */
  get hash(): number {
    this.#hash ??= this.#makeHash();
    return this.#hash;
  }

  get id(): string {
    return this.topic.id;
  }

  get partitions(): number {
    return this.topic.partitions.length;
  }

  racksOf(partition: number): ReadonlySet<string> {
    const existingRack = this.#racks.get(partition);
    if (existingRack !== undefined) return existingRack;
    const racks = new Set<string>();
    for (const replica of this.topic.partitions[partition]?.replicas ?? []) {
      const rack = this.brokers.get(replica)?.rack;
      if (rack !== undefined && rack !== '') racks.add(rack);
    }
    this.#racks.set(partition, racks);
    return racks;
  }

  #makeHash(): number {
    const hash = new Hash();
    hash.add(`${this.partitions}\n`);
    for (let partition = 0; partition < this.partitions; partition++) {
      hash.add(`${[...this.racksOf(partition)].sort().join('\t')}\n`);
    }
    return hash.value();
  }
}

/** Cached, because topics rarely change but are examined on every membership change. */
const views = new WeakMap<TopicImage, TopicView>();

function viewOf(topic: TopicImage, image: MetadataImage): TopicView {
  const existing = views.get(topic);
  if (existing?.brokers === image.brokers) return existing;
  const view = new TopicView(topic, image.brokers);
  views.set(topic, view);
  return view;
}

/** Hashes topic ids, partition counts and racks to 53 bits, a safe integer. Returns 0 if there are no topics. */
function hashOf(topics: ReadonlyMap<string, TopicView>): number {
  if (topics.size === 0) return 0;
  const hash = new Hash();
  for (const id of [...topics.keys()].sort()) hash.add(`${id}\n${topics.get(id)?.hash ?? 0}\n`);
  return hash.value();
}

/** The same hash, of a string. Never 0. */
export function hashOfText(text: string): number {
  const hash = new Hash();
  hash.add(text);
  return hash.value();
}

/** Two multiplicative hashes of 32 bits side by side, mixed at the end (cyrb53). */
class Hash {
  #high = 0xdead_beef;
  #low = 0x41c6_ce57;

  add(text: string): void {
    for (let index = 0; index < text.length; index++) {
      const code = text.charCodeAt(index);
      this.#high = Math.imul(this.#high ^ code, 2_654_435_761);
      this.#low = Math.imul(this.#low ^ code, 1_597_334_677);
    }
  }

  value(): number {
    let [high, low] = [this.#high, this.#low];
    high = Math.imul(high ^ (high >>> 16), 2_246_822_507) ^ Math.imul(low ^ (low >>> 13), 3_266_489_909);
    low = Math.imul(low ^ (low >>> 16), 2_246_822_507) ^ Math.imul(high ^ (high >>> 13), 3_266_489_909);
    const value = 0x1_0000_0000 * (0x1f_ffff & low) + (high >>> 0);
    // 0 is reserved for an empty subscription.
    return value === 0 ? 1 : value;
  }
}
