/**
 * Runs a transcript: a readable script of inputs, each followed by the output of the cores. Grammar:
 *
 *   # comment
 *   command arguments
 *   ----
 *   output, up to an empty line
 *
 * Commands (N is a node, A->B the messages in flight from A to B):
 *   nodes COUNT [of VOTERS] [keep BYTES] [append BYTES] [window MESSAGES] [bytes BYTES]
 *                        creates nodes 1 to COUNT, of which the first VOTERS vote (default all). The options
 *                        set the log kept after compaction (default 0), the bytes per append, and the limits
 *                        on in-flight appends by count and by bytes
 *   tick N [TIMES]       advances time
 *   timeout N            advances time until the node campaigns (10 ticks for node 1, 12 for node 2, ...)
 *   propose N TEXT...    proposes one entry per word
 *   read N ID            requests a read barrier
 *   observe N M...       announces these nodes to N
 *   add N M              N appends a membership change that adds M as a learner,
 *   promote N M          promotes M to voter,
 *   remove N M           or removes M
 *   transfer N [M]       N transfers leadership to M, or to the most up-to-date voter
 *   ready N              takes a Ready: sends the immediate messages, applies entries, starts the write
 *   store N              completes the write, and sends the messages that waited for it
 *   deliver A->B [TIMES] delivers all of these messages, or the first TIMES
 *   drop A->B [TIMES]    drops them
 *   cut N...             isolates these nodes until "join"
 *   join                 ends all isolation
 *   settle [N...]        runs ready, store and deliver among all nodes, or those named, until they are
 *                        idle; other messages stay in flight
 *   quiet settle [N...]  the same without output
 *   gone N FOLLOWER      N's driver abandons a snapshot transfer
 *   compact N            takes a snapshot of the applied entries
 *   crash N [stored]     crashes N; the in-flight group is lost unless "stored" is given
 *   start N              restarts N after a crash
 *   disk N               crashes N and starts it with a new disk, formatted without voters
 *   members [N...]       prints the configuration as {voters | learners}; 2.2 is node 2 with its second disk
 *   log [N...]           prints the logs
 *   status [N...]
 */
import { assert, present } from '@barnabas/common';
import type { Random } from '@barnabas/common';
import { NO_MEMBERS } from '../index.js';
import type { MembershipChange, Message, NodeId, RaftCore } from '../index.js';
import { describeConfiguration, describeEntry, describeMessage, describeReady } from './format.js';
import { bytesOf, memberNamed, TestNode, votersNamed } from './test-node.js';
import type { Packet } from './test-node.js';

const ELECTION_TICKS = 10;

/** Fixed, distinct election timeouts: 10 ticks for node 1, and 2 more for each further node. */
const electionTimeoutOf = (id: NodeId): Random => ({ below: () => 2 * (id - 1), float: () => 0 });

/** Runs a transcript and returns it with the actual outputs. */
export function runTranscript(text: string): string {
  const run = new TranscriptRun();
  const blocks = text.split('\n\n').map((block) => block.trim());
  const done = blocks.filter((block) => block !== '').map((block) => runBlock(run, block));
  return `${done.join('\n\n')}\n`;
}

function runBlock(run: TranscriptRun, block: string): string {
  const [input = ''] = block.split('\n----');
  const commands = input.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  if (commands.length === 0) return input;
  const output = commands.flatMap((command) => run.command(command));
  return `${input}\n----\n${output.length === 0 ? 'ok' : output.join('\n')}`;
}

/** The state of a transcript run. Tests also use it to inspect the nodes. */
export class TranscriptRun {
  readonly #nodes = new Map<NodeId, TestNode>();
  #network: Packet[] = [];
  #cut: readonly NodeId[] = [];

  core(id: NodeId): RaftCore {
    return this.#node(id).core;
  }

  node(id: NodeId): TestNode {
    return this.#node(id);
  }

  command(line: string): string[] {
    const [verb = '', ...words] = line.split(' ');
    if (verb === 'quiet') {
      this.command(words.join(' '));
      return [];
    }
    if (verb === 'nodes') return this.#makeNodes(words);
    if (verb === 'cut' || verb === 'join') {
      this.#cut = words.map(Number);
      this.#network = this.#network.filter(({ message }) => !this.#isCut(message));
      return [];
    }
    if (verb === 'settle') return this.#settle(words.length === 0 ? this.#runningNodeIds() : words.map(Number));
    if (verb === 'log' || verb === 'status' || verb === 'members') {
      const ids = words.length === 0 ? this.#runningNodeIds() : words.map(Number);
      const show = { log: this.#log, status: this.#statusLines, members: this.#members }[verb];
      return ids.flatMap((id) => show.call(this, this.#node(id)));
    }
    if (verb === 'deliver') return this.#take(words).flatMap((packet) => this.#deliver(packet));
    if (verb === 'drop') return this.#take(words).map(({ message }) => `lost   ${describeMessage(message)}`);
    return this.#nodeCommand(verb, this.#node(Number(words[0])), words.slice(1));
  }

  #nodeCommand(verb: string, node: TestNode, words: readonly string[]): string[] {
    switch (verb) {
      case 'tick':
        for (let times = Number(words[0] ?? 1); times > 0; times--) node.core.tick();
        return [];
      case 'timeout':
        for (let ticks = 0; ticks < 2 * ELECTION_TICKS && node.core.status.role === 'follower'; ticks++)
          node.core.tick();
        return this.#statusLines(node);
      case 'propose': {
        const proposal = node.core.propose(words.map(bytesOf));
        return [
          proposal === undefined
            ? 'rejected'
            : `${proposal.firstIndex} to ${proposal.lastIndex}, term ${proposal.term}`,
        ];
      }
      case 'read':
        return node.core.read(Number(words[0])) ? [] : ['rejected'];
      case 'observe':
        return words.flatMap((id) => (node.core.observe(this.#node(Number(id)).member) ? [] : [`not ${id}`]));
      case 'add':
        return this.#change(node, { kind: 'addLearner', member: this.#node(Number(words[0])).member });
      case 'promote':
        return this.#change(node, { kind: 'promote', id: Number(words[0]) });
      case 'remove':
        return this.#change(node, { kind: 'remove', id: Number(words[0]) });
      case 'transfer': {
        const target = node.core.transferLeadership(words[0] === undefined ? undefined : Number(words[0]));
        return [typeof target === 'string' ? `rejected: ${target}` : `to ${target}`];
      }
      case 'ready':
        return this.#ready(node);
      case 'store':
        return this.#store(node);
      case 'compact':
        node.compact();
        return this.#log(node);
      case 'gone':
        node.core.snapshotEnded(Number(words[0]));
        return [];
      case 'crash':
        node.crash(words[0] === 'stored');
        return [];
      case 'start':
        node.start();
        return this.#statusLines(node);
      case 'disk':
        node.replaceDisk();
        node.start();
        return this.#statusLines(node);
      default:
        throw new Error(`no such command: ${verb}`);
    }
  }

  #change(node: TestNode, change: MembershipChange): string[] {
    const changeResult = node.core.changeMembership(change);
    if (typeof changeResult === 'string') return [`rejected: ${changeResult}`];
    return [
      `${changeResult.index}/${changeResult.term} ${change.kind} ${describeConfiguration(node.core.status.configuration)}`,
    ];
  }

  #members({ id, core }: TestNode): string[] {
    const { configuration, configurationIndex, commitIndex } = core.status;
    const committed = configurationIndex <= commitIndex ? 'committed' : 'not known to be committed';
    return [`${id}: ${describeConfiguration(configuration)} from entry ${configurationIndex}, ${committed}`];
  }

  #makeNodes([count = '', ...settings]: readonly string[]): string[] {
    const ids = Array.from({ length: Number(count) }, (_, index) => index + 1);
    const setting = (name: string, otherwise: number): number => {
      const index = settings.indexOf(name);
      return index === -1 ? otherwise : Number(settings[index + 1]);
    };
    const voting = setting('of', ids.length);
    const first = votersNamed(...ids.slice(0, voting));
    for (const id of ids) {
      const options = {
        id,
        directoryId: memberNamed(id).directoryId,
        electionTicks: ELECTION_TICKS,
        heartbeatTicks: 1,
        random: electionTimeoutOf(id),
        maxInflightBytes: setting('bytes', 1e9),
        keepBehindSnapshotBytes: setting('keep', 0),
        maxAppendBytes: setting('append', 1000),
        maxInflightAppends: setting('window', 4),
      };
      this.#nodes.set(id, new TestNode(options, id <= voting ? first : NO_MEMBERS));
    }
    return [];
  }

  #node(id: NodeId): TestNode {
    return present(this.#nodes.get(id), 'node', { id });
  }

  #runningNodeIds(): NodeId[] {
    return [...this.#nodes.values()].filter((node) => node.running).map(({ id }) => id);
  }

  #ready(node: TestNode): string[] {
    const ready = node.ready();
    this.#send(node, ready.messages);
    return describeReady(ready);
  }

  #store(node: TestNode): string[] {
    const messages = node.store();
    this.#send(node, messages);
    return messages.map((message) => `send   ${describeMessage(message)}`);
  }

  #send(node: TestNode, messages: readonly Message[]): void {
    for (const message of messages) {
      if (this.#isCut(message)) continue;
      if (message.type !== 'installSnapshot') this.#network.push({ message });
      else this.#network.push({ message, content: present(node.contentOf(message), 'current snapshot') });
    }
  }

  #isCut({ from, to }: Message): boolean {
    return this.#cut.includes(from) || this.#cut.includes(to);
  }

  /** Takes the messages of A->B off the network. */
  #take([way = '', times]: readonly string[]): Packet[] {
    const [from, to] = way.split('->').map(Number);
    const limit = times === undefined ? Number.POSITIVE_INFINITY : Number(times);
    const takenPackets: Packet[] = [];
    this.#network = this.#network.filter((packet) => {
      if (packet.message.from !== from || packet.message.to !== to || takenPackets.length >= limit) return true;
      takenPackets.push(packet);
      return false;
    });
    assert(takenPackets.length > 0, 'a message is in flight', { way });
    return takenPackets;
  }

  #deliver(packet: Packet): string[] {
    const node = this.#node(packet.message.to);
    if (!node.running) return [`lost   ${describeMessage(packet.message)}`];
    node.receive(packet);
    return [`${describeMessage(packet.message)}`];
  }

  #settle(ids: readonly NodeId[]): string[] {
    const output: string[] = [];
    for (let quiet = false; !quiet; ) {
      quiet = true;
      for (const id of ids) {
        const node = this.#node(id);
        const lines = this.#ready(node);
        if (node.group !== undefined) this.#store(node);
        if (lines.length === 0) continue;
        output.push(`ready ${id}`, ...lines.map((line) => `  ${line}`));
        quiet = false;
      }
      const among = this.#network.filter(({ message }) => ids.includes(message.to) && ids.includes(message.from));
      this.#network = this.#network.filter((packet) => !among.includes(packet));
      for (const packet of among) output.push(`deliver ${this.#deliver(packet).join('')}`);
      if (among.length > 0) quiet = false;
    }
    return output;
  }

  #log(node: TestNode): string[] {
    const { firstIndex, lastIndex, stableIndex, commitIndex, snapshot } = node.core.status;
    const terms = Array.from({ length: lastIndex - firstIndex + 1 }, (_, itemIndex) => {
      const index = firstIndex + itemIndex;
      return `${index}/${node.core.termAt(index)}`;
    });
    const applied = node.applied.filter(({ kind }) => kind === 'command').map(describeEntry);
    return [
      `${node.id}: [${terms.join(' ')}] on disk ${stableIndex}, commit ${commitIndex}, snapshot ${snapshot.index}/${snapshot.term}`,
      `   applied [${applied.join(', ')}]`,
    ];
  }

  #statusLines({ id, core }: TestNode): string[] {
    const { role, term, votedFor, leaderId, lastIndex, commitIndex } = core.status;
    const leader = leaderId === undefined ? 'no leader' : leaderId;
    return [
      `${id}: ${role} of term ${term}, vote ${votedFor ?? 'none'}, follows ${leader}, log to ${lastIndex}, commit ${commitIndex}`,
    ];
  }
}
