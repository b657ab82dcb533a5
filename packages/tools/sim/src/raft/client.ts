/** A client that writes and reads registers one call at a time, usually on the node that it believes is the leader. */
import { BarnabasError } from '@barnabas/protocol';
import type { RaftNode } from '@barnabas/raft';
import type { RegisterStateMachine } from './register-state-machine.js';
import type { Quorum } from './quorum.js';
import type { QuorumNode } from './quorum-node.js';

/** The client's response timeout. The node may have died while handling the request. */
const MAX_CALL_TIMEOUT_MS = 2000;
const REGISTERS = ['r0', 'r1', 'r2'];

/** A client that has timed out ignores a late response, so the outcome remains unknown to it. */
interface Call {
  isAwaited: boolean;
}

export class QuorumClient {
  #created = 0;
  #isWaiting = false;
  /** Whether it has written since all faults were healed. */
  #hasWritten = false;
  #hasRead = false;

  constructor(
    private readonly quorum: Quorum,
    private readonly name: string,
  ) {
    this.#pause();
  }

  /** Whether a new write was acknowledged and then read after all faults were healed, and no call is pending. */
  get isDone(): boolean {
    return this.#hasWritten && this.#hasRead && !this.#isWaiting;
  }

  #pause(): void {
    const { scheduler, rng } = this.quorum;
    scheduler.after(rng.between(1, 60), this.name, () => this.#scheduleNextAction());
  }

  #scheduleNextAction(): void {
    const { quorum } = this;
    const { scheduler, rng } = quorum;
    const node = this.#node();
    const { process } = node;
    if (process?.raft === undefined || (quorum.isWindingDown && this.isDone)) {
      this.#pause();
      return;
    }
    const reads = quorum.isWindingDown ? this.#hasWritten : rng.chance(0.4);
    this.#isWaiting = true;
    const call: Call = { isAwaited: true };
    const next = (): void => {
      if (!call.isAwaited) return;
      call.isAwaited = false;
      this.#isWaiting = false;
      this.#pause();
    };
    const timeout = scheduler.after(rng.between(100, MAX_CALL_TIMEOUT_MS), `${this.name} times out`, next);
    const work = reads ? this.#read(call, node, process.raft, process.registers) : this.#write(call, process.raft);
    work
      .catch((error: unknown) => this.#onRejected(error))
      .finally(() => {
        timeout.cancel();
        next();
      })
      .catch((error: unknown) => quorum.fail(error));
  }

  /** Usually picks a node that believes that it is the leader. */
  #node(): QuorumNode {
    const { nodes, rng } = this.quorum;
    const leaders = nodes.filter(({ process }) => process?.raft?.status.role === 'leader');
    return leaders.length > 0 && rng.chance(0.8) ? rng.pick(leaders) : rng.pick(nodes);
  }

  async #write(call: Call, raft: RaftNode): Promise<void> {
    const { rng, trace, counters, logs, history } = this.quorum;
    const writes = Array.from({ length: rng.between(1, 3) }, () =>
      history.invoke({ type: 'write', register: rng.pick(REGISTERS), value: `${this.name}.${this.#created++}` }),
    );
    const commands = writes.map(({ action }) => `${action.value} ${action.register}`);
    const isEnd = this.quorum.isWindingDown;
    try {
      const committed = await raft.propose(commands.map((command) => Buffer.from(command)));
      if (call.isAwaited) for (const write of writes) history.written(write);
      trace.note(`  ${this.name}: ${commands.join(', ')} at ${committed.firstIndex} of term ${committed.term}`);
      counters.count('commands acknowledged', commands.length);
      this.quorum.runCheck(() => logs.acknowledged(commands, committed));
      if (isEnd) this.#hasWritten = true;
    } catch (error) {
      if (!isUnknown(error)) for (const write of writes) history.failed(write);
      throw error;
    }
  }

  async #read(call: Call, node: QuorumNode, raft: RaftNode, registers: RegisterStateMachine): Promise<void> {
    const { rng, trace, counters, logs, history } = this.quorum;
    const register = rng.pick(REGISTERS);
    const read = history.invoke({ type: 'read', register, value: undefined });
    const isEnd = this.quorum.isWindingDown;
    const minIndex = logs.highestReported;
    const index = await raft.readBarrier();
    const value = registers.valueOf(register);
    if (call.isAwaited) history.read(read, value);
    trace.note(`  ${this.name}: ${register} is ${value ?? 'empty'} at ${index} of node ${node.id}`);
    counters.count('reads completed');
    this.quorum.runCheck(() => logs.read(node.id, index, minIndex, registers.length));
    if (isEnd) this.#hasRead = true;
  }

  #onRejected(error: unknown): void {
    if (error instanceof BarnabasError) this.quorum.counters.count(`rejected ${error.errorName}`);
    else this.quorum.fail(error);
  }
}

function isUnknown(error: unknown): boolean {
  return !(error instanceof BarnabasError) || error.errorName === 'REQUEST_TIMED_OUT';
}
