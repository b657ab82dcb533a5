/**
 * A test node: a core with a disk and a state machine, stepped by the test. Persisted state survives a crash, and the
 * in-flight group may or may not.
 */
import { present } from '@barnabas/common';
import { decodeConfiguration, isMembershipChange, NO_MEMBERS, RaftCore, Rules } from '../index.js';
import type {
  Configuration,
  CoreOptions,
  Entry,
  HardState,
  InstallSnapshot,
  Member,
  Message,
  NodeId,
  PersistGroup,
  Ready,
  SnapshotMark,
} from '../index.js';

/** A message in flight, with the content that the driver adds to an installSnapshot. */
export interface Packet {
  readonly message: Message;
  readonly content?: readonly Entry[];
}

export interface Disk {
  hardState: HardState;
  snapshot: SnapshotMark;
  /** As of the snapshot. */
  configuration: Configuration;
  /** The snapshot's content: all entries applied up to its index. */
  content: readonly Entry[];
  /** The entries after the snapshot. */
  entries: Entry[];
}

/** A member of a test's quorum. Its directory id changes with its disk. */
export const memberNamed = (id: NodeId, disk = 1): Member => ({
  id,
  directoryId: `disk-${id}.${disk}`,
  endpoint: `host-${id}:7800`,
});

export const votersNamed = (...ids: readonly NodeId[]): Configuration => ({
  voters: ids.map((id) => memberNamed(id)),
  learners: [],
});

export class TestNode {
  disk: Disk;
  /** Everything that the state machine has seen. */
  applied: Entry[] = [];
  /** The group being written to disk. */
  group: PersistGroup | undefined;
  #core: RaftCore | undefined;
  readonly #received = new Map<number, { readonly content: readonly Entry[]; readonly configuration: Configuration }>();
  #disks = 1;

  /** `configuration`: the first voters of the quorum; empty for a node that joins later. */
  constructor(
    public options: CoreOptions,
    configuration: Configuration,
    readonly rules = new Rules(),
  ) {
    this.disk = emptyDisk(configuration);
    this.start();
  }

  get id(): NodeId {
    return this.options.id;
  }
  get core(): RaftCore {
    return present(this.#core, 'core of a running node');
  }
  get member(): Member {
    return memberNamed(this.id, this.#disks);
  }
  get running(): boolean {
    return this.#core !== undefined;
  }

  start(): void {
    const { hardState, snapshot, configuration, content, entries } = this.disk;
    this.#core = new RaftCore(this.options, { hardState, snapshot, configuration, entries }, this.rules);
    this.applied = [...content];
  }

  /**
   * Crashes the node and takes its disk away. The next start has an empty disk with another directory id, and is an
   * observer. Returns the lost disk.
   */
  replaceDisk(): Disk {
    this.crash();
    const lost = this.disk;
    this.disk = emptyDisk(NO_MEMBERS);
    this.#disks++;
    this.options = { ...this.options, directoryId: this.member.directoryId };
    return lost;
  }

  /** If `stored` is true, the in-flight group reaches the disk, but its messages are never sent. */
  crash(stored = false): void {
    if (stored && this.group !== undefined) this.#write(this.group);
    this.group = undefined;
    this.#core = undefined;
    this.#received.clear();
  }

  receive({ message, content }: Packet): void {
    // Stage the snapshot, which is used only if the core accepts it. Ignore messages addressed to another disk.
    if (message.type === 'installSnapshot' && message.toDirectory === this.options.directoryId) {
      this.#received.set(message.snapshot.index, { content: content ?? [], configuration: message.configuration });
    }
    this.core.step(message);
  }

  /** Takes a Ready and applies it. The caller sends its messages and stores its write group. */
  ready(): Ready {
    const ready = this.core.ready();
    if (ready.persist !== undefined) this.group = ready.persist;
    if (ready.restore !== undefined) this.applied = [...this.disk.content];
    this.applied.push(...ready.committed);
    return ready;
  }

  /** Writes the pending group to disk. Returns the messages that were waiting for it. */
  store(): readonly Message[] {
    const group = present(this.group, 'in-flight write group');
    this.#write(group);
    this.group = undefined;
    this.core.advance();
    return group.messages;
  }

  /** The content of the snapshot that a message refers to, or undefined if it is no longer the current one. */
  contentOf({ snapshot }: InstallSnapshot): readonly Entry[] | undefined {
    return snapshot.index === this.disk.snapshot.index ? this.disk.content : undefined;
  }

  /** Takes a snapshot of the state machine and compacts the log. */
  compact(): void {
    const last = this.applied.at(-1);
    if (last === undefined || last.index <= this.disk.snapshot.index || last.index <= this.core.status.snapshot.index) {
      return;
    }
    this.disk.snapshot = { index: last.index, term: last.term };
    this.disk.configuration = this.core.configurationAt(last.index);
    this.disk.content = [...this.applied];
    this.disk.entries = this.disk.entries.filter(({ index }) => index > last.index);
    this.core.compact(this.disk.snapshot);
  }

  /** All configurations on this node's disk. */
  get configurations(): readonly Configuration[] {
    const changes = this.disk.entries.filter(({ kind }) => isMembershipChange(kind));
    return [
      this.disk.configuration,
      ...changes.map(({ command }) => present(decodeConfiguration(command), 'configuration')),
    ];
  }

  /** Whether the disk holds an entry, itself or in its snapshot. */
  holdsOnDisk(index: number, term: number): boolean {
    return holds(this.disk, index, term);
  }

  #write({ snapshot, entries, hardState }: PersistGroup): void {
    const { disk } = this;
    if (snapshot !== undefined) {
      disk.snapshot = snapshot;
      const received = present(this.#received.get(snapshot.index), 'content of a received snapshot');
      disk.content = received.content;
      disk.configuration = received.configuration;
      disk.entries = [];
    }
    const first = entries[0];
    if (first !== undefined) {
      disk.entries = [...disk.entries.filter(({ index }) => index < first.index), ...entries].filter(
        ({ index }) => index > disk.snapshot.index,
      );
    }
    if (hardState !== undefined) disk.hardState = hardState;
  }
}

export function holds({ snapshot, content, entries }: Disk, index: number, term: number): boolean {
  if (index <= snapshot.index) return content[index - 1]?.term === term;
  return entries[index - snapshot.index - 1]?.term === term;
}

function emptyDisk(configuration: Configuration): Disk {
  const hardState = { term: 0, votedFor: undefined };
  return { hardState, snapshot: { index: 0, term: 0 }, configuration, content: [], entries: [] };
}

export const bytesOf = (text: string): Uint8Array => Uint8Array.from(text, (letter) => letter.charCodeAt(0));
export const textOf = (bytes: Uint8Array): string => String.fromCharCode(...bytes);
