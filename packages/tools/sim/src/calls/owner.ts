/** The owner of the service, who registers, changes and pauses it, adds partitions, and closes dead letters. */
import {
  discardDeadLetters,
  listDeadLetters,
  pauseShareGroup,
  redriveDeadLetters,
  resumeShareGroup,
} from '@barnabas/client';
import type { Admin, DeadLetter } from '@barnabas/client';
import { BarnabasError, v1 } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import { DELIVERY_LIMIT, TARGET_TIMEOUT_MS } from './plan.js';
import { CALLS, DEAD_LETTERS, idOf, PROTO } from './service.js';
import type { CallsWorld } from './world.js';

const MAX_PARTITIONS = 4;
const SIGNING_SECRET = `whsec_${Buffer.alloc(24).toString('base64')}`;

export class Owner {
  /** Whether the queue was empty when it was last described, after the callers had finished. */
  isQueueEmpty = false;
  /** The error of the last step that failed. */
  problem = '';
  readonly #process: ClientProcess;
  readonly #admin: Admin;

  constructor(
    private readonly world: CallsWorld,
    private readonly areCallersDone: () => boolean,
  ) {
    this.#process = new ClientProcess(world, 'owner');
    this.#admin = this.#process.client.admin();
    this.#run().catch((error: unknown) => world.fail(error));
  }

  async #run(): Promise<void> {
    const { world } = this;
    for (;;) {
      await this.#sleep(world.isReady && !world.isWindingDown ? 3000 : 400);
      try {
        if (!world.isReady) await this.#register();
        else await this.#operate();
      } catch (error) {
        if (!(error instanceof BarnabasError)) throw error;
        this.problem = `${error.errorName}: ${error.message}`;
        world.trace.note(`  the owner gets ${this.problem}`);
      }
    }
  }

  async #register(): Promise<void> {
    const { world } = this;
    if (world.plan.topics.some(({ name }) => world.image?.topics.named(name) === undefined)) return;
    await this.#admin.shareGroups().alterConfig(CALLS, {
      deliveryCountLimit: DELIVERY_LIMIT,
      retryBackoffMs: 50,
      retryBackoffMaxMs: 200,
      deadLetterTopic: DEAD_LETTERS,
      ...world.injected.groupConfig,
    });
    // The address is only checked: the gateways get their targets from the simulator.
    const target = {
      url: 'grpc://127.0.0.1:1',
      timeoutMs: TARGET_TIMEOUT_MS,
      maxConcurrency: world.rng.pick([1, 2, 8, 64]),
    };
    const request = v1.RegisterServiceRequest.create({
      service: { keyField: 'key', target, methods: [{ name: 'Book', outlivesCaller: true }] },
      files: [{ path: 'orders.proto', text: PROTO }],
      signingSecret: SIGNING_SECRET,
    });
    await world.anyGateway(this.#process).client(v1.CallServiceDefinition).registerService(request);
    world.isReady = true;
  }

  async #operate(): Promise<void> {
    const { rng, counters, image, isWindingDown } = this.world;
    await resumeShareGroup(this.#admin, CALLS);
    const totalCount = (image?.topics.named(CALLS)?.partitions.length ?? MAX_PARTITIONS) + 1;
    if (isWindingDown) {
      const areCallersDone = this.areCallersDone();
      const [group] = await this.#admin.shareGroups().describe([CALLS]);
      this.isQueueEmpty = areCallersDone && group?.partitions.every(({ depth }) => depth === 0) === true;
    } else if (rng.chance(0.2)) {
      await pauseShareGroup(this.#admin, CALLS);
      counters.count('pauses');
      await this.#sleep(1000);
      await resumeShareGroup(this.#admin, CALLS);
    } else if (rng.chance(0.15)) {
      await this.#register();
      counters.count('registrations repeated');
    } else if (rng.chance(0.25) && totalCount <= MAX_PARTITIONS) {
      await this.#admin.createPartitions([{ name: CALLS, totalCount }]);
      counters.count('partitions added');
    } else {
      const letters: DeadLetter[] = [];
      for await (const letter of listDeadLetters(this.#admin, CALLS)) letters.push(letter);
      await Promise.all(letters.slice(0, 3).map((letter) => this.#close(letter)));
    }
  }

  async #close({ position, value, partition, offset }: DeadLetter): Promise<void> {
    const { rng, counters, ledger } = this.world;
    const isRedriven = rng.chance(0.5);
    const confirm = isRedriven ? ledger.beginRedrive(idOf(value ?? Buffer.alloc(0)), partition, offset) : undefined;
    const { count } = await (isRedriven
      ? redriveDeadLetters(this.#admin, CALLS, [position], { includeRequests: true })
      : discardDeadLetters(this.#admin, CALLS, [position]));
    if (count === 0) return;
    confirm?.();
    counters.count(isRedriven ? 'dead letters redriven' : 'dead letters discarded');
  }

  #sleep(maxMs: number): Promise<void> {
    return this.#process.scope.delay(this.world.rng.between(1, maxMs), 'waits');
  }
}
