/** Restarts nodes, and repairs the cluster as the manual and the nodes' messages advise. */
import { NO_LEADER } from '@barnabas/metadata';
import type { ControllerNode } from '../cluster/nodes/controller-node.js';
import { isTransient } from '../disk/disk-errors.js';
import { Scope } from '../kernel/scheduler.js';
import type { Commands } from './commands.js';
import { METADATA_DIR } from './plan.js';
import { recoverQuorum } from './recovery.js';
import type { CarelessWorld } from './world.js';

/** How long a problem must last before the operator intervenes. */
const NO_QUORUM_MS = 10_000;
const NO_LEADER_MS = 3000;
const OFFLINE_LOG_MS = 15_000;
const HANGING_MS = 10_000;

export class Runbooks {
  readonly #scope: Scope;
  readonly #since = new Map<string, number>();
  #isRecovering = false;

  constructor(
    private readonly world: CarelessWorld,
    private readonly commands: Commands,
  ) {
    this.#scope = new Scope(world.scheduler, 'runbook');
    this.#repeat(() => this.#startNodes());
    this.#repeat(() => this.#repairQuorum());
    this.#repeat(() => this.#addVoter());
    this.#repeat(() => this.#repairPartitions());
    if (world.features.includes('tiering')) this.#repeat(() => this.#deleteRevivedTopics());
    if (world.features.includes('transactions')) this.#repeat(() => this.#abortHangingTransactions());
  }

  #repeat(step: () => Promise<void>): void {
    this.#scope
      .delay(this.world.rng.between(200, 2000), 'step')
      .then(step)
      .then(
        () => this.#repeat(step),
        (error: unknown) => this.world.fail(error),
      );
  }

  async #startNodes(): Promise<void> {
    const { brokers, controllers, superseded, rng, isWindingDown } = this.world;
    for (const controller of controllers) if (superseded.has(controller.name)) await this.#moveLogAside(controller);
    for (const node of [...brokers, ...(this.#isRecovering ? [] : controllers)]) {
      if (isWindingDown || rng.chance(0.7)) node.start();
    }
  }

  async #moveLogAside({ name, disk, isDown, isAbsent }: ControllerNode): Promise<void> {
    const { world } = this;
    if (!isDown || isAbsent || world.activeController === undefined) return;
    world.superseded.delete(name);
    world.note('former voters emptied', name);
    for (const location of [METADATA_DIR, `${METADATA_DIR}.recovering`]) {
      if (disk.files.disk(location) !== undefined)
        await disk.files.rename(location, `/former-${world.scheduler.events}${location}`);
    }
  }

  async #repairQuorum(): Promise<void> {
    const { world } = this;
    const { controllers, brokers, rng } = world;
    const isLost = this.#hasLasted('no quorum', world.activeController === undefined, NO_QUORUM_MS);
    if (!isLost && !(world.isRecoveryAdvised && (world.isWindingDown || rng.chance(0.2)))) return;
    // Once the faults have ended, intact controllers must elect a leader by themselves.
    if (world.isWindingDown && !world.mayHaveLostQuorum) return;
    this.#isRecovering = true;
    for (const controller of controllers) controller.kill();
    const controller = rng.pick(controllers);
    if (await recoverQuorum(world, { controller, from: brokers, acceptsLoss: false })) {
      world.isRecoveryAdvised = false;
      controller.start();
      await this.#scope.delay(1000, 'waits for the recovered controller');
    }
    this.#isRecovering = false;
  }

  /** Only a recovery removes a voter. One that has merely lost its disk must return without a command. */
  async #addVoter(): Promise<void> {
    const { activeController, controllers } = this.world;
    const voters = activeController?.status?.voters;
    const { id } = controllers.find((node) => node.isServing && voters?.every((voter) => voter.id !== node.id)) ?? {};
    if (id !== undefined) await this.commands.run('addVoter', id, (admin) => admin.addVoter({ id }));
  }

  async #repairPartitions(): Promise<void> {
    const { image, brokers } = this.world;
    for (const broker of brokers) {
      const replicas = [...(broker.node?.driver.partitions() ?? [])];
      const hasFailed = replicas.some(({ log }) => log.kind === 'offline' && !isTransient(log.reason));
      if (this.#hasLasted(broker.name, hasFailed, OFFLINE_LOG_MS)) broker.stop(1000);
    }
    const isUnavailable = [...(image?.topics.values() ?? [])].some(({ partitions }) =>
      partitions.some(({ leader, offlineReplicas }) => leader === NO_LEADER || offlineReplicas.includes(leader)),
    );
    if (this.#hasLasted('no leader', isUnavailable && brokers.every(({ isServing }) => isServing), NO_LEADER_MS))
      await this.commands.run('uncleanElection', 'as advised', (admin) => admin.electLeaders('unclean'));
  }

  async #deleteRevivedTopics(): Promise<void> {
    const topics = this.world.revivedTopics;
    if (topics.length > 0) await this.commands.run('deleteTopic', topics, (admin) => admin.deleteTopics(topics));
  }

  /** Only a transaction that its coordinator has forgotten may need an operator. */
  async #abortHangingTransactions(): Promise<void> {
    const { world } = this;
    const mayHang = world.isWindingDown && world.ledger.hasLostTransactionState();
    if (!this.#hasLasted('forgotten transactions', mayHang, HANGING_MS)) return;
    await this.commands.run('abortHanging', 'all', async (admin) => {
      const transactions = admin.transactions();
      // The age of a transaction depends on clocks, which may be wrong.
      for (const hanging of await transactions.findHanging(world.partitions(), -Infinity))
        await transactions.abortHanging(hanging, hanging.producerId);
    });
  }

  /** Returns true once for each period of `ms` in which the problem was present. */
  #hasLasted(problem: string, isPresent: boolean, ms: number): boolean {
    const nowMs = this.world.scheduler.elapsedMs;
    const sinceMs = this.#since.get(problem) ?? nowMs;
    const isDue = isPresent && nowMs - sinceMs >= ms;
    if (isPresent && !isDue) this.#since.set(problem, sinceMs);
    else this.#since.delete(problem);
    return isDue;
  }
}
