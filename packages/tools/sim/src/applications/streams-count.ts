/**
 * An exactly-once Streams application that counts records by key, with standby replicas. With `repartition()` it
 * survives added partitions. Without, it must stop with a PartitionCountError, and the operator follows that error's
 * advice. Either way, the counts must end exact.
 */
import { PartitionCountError, Serdes, StreamsBuilder } from '@barnabas/streams';
import type { Streams, Topology } from '@barnabas/streams';
import type { Results } from '../life/checks.js';
import type { OrdinaryLife } from '../life/ordinary-life.js';
import type { Application } from './application.js';
import { Counts } from './counts.js';
import { InputWriter } from './input-writer.js';
import type { Instance } from './instance.js';
import { APPLICATION_ID, describeInstances, streamsInstances } from './streams-program.js';
import type { ApplicationsWorld } from './world.js';

const INPUT = 'clicks';
const OUTPUT = 'totals';
const TEXT = { key: Serdes.string, value: Serdes.string };

export class StreamsCount implements Application {
  readonly name = 'the Streams count';
  readonly instances: readonly Instance<Streams>[];
  readonly growable = [INPUT];
  readonly replaceable = INPUT;
  readonly events = [];
  readonly #writer: InputWriter;
  readonly #counts: Counts;
  /** Every partition count that the input has had. */
  readonly #inputCounts = new Set<number>();
  /** The options of `repartition()`, if the application calls it. */
  #repartition: { readonly partitions?: number } | undefined;

  constructor(private readonly world: ApplicationsWorld) {
    const { rng } = world;
    this.#writer = new InputWriter(world);
    this.#counts = new Counts(world, INPUT, OUTPUT, Number);
    world.watch(() => {
      this.#inputCounts.add(world.partitionsOf(INPUT));
      return false;
    });
    this.#repartition = rng.chance(0.4) ? {} : undefined;
    this.instances = streamsInstances(world, {
      topology: () => this.#topology(),
      options: {
        processingGuarantee: 'exactly_once_v2',
        numStandbyReplicas: rng.between(0, 1),
        statestoreCacheMaxBytes: rng.pick([0, 10_000]),
      },
      isCaused: (error) => error instanceof PartitionCountError && this.#followAdvice(error),
    });
  }

  stateTopics(): readonly string[] {
    const names = [`${APPLICATION_ID}-counts-changelog`, `${APPLICATION_ID}-keyed-repartition`];
    return names.filter((name) => this.world.partitionsOf(name) > 0);
  }

  async install(life: OrdinaryLife): Promise<void> {
    await this.world.createTopic(life, INPUT, this.world.rng.between(1, 2));
    await this.world.createTopic(life, OUTPUT, 1);
    for (const instance of this.instances) instance.start();
  }

  feed(isLast: boolean): Promise<void> {
    return this.#writer.writeKeyed(INPUT, isLast);
  }

  pending(): string | undefined {
    const shortfall = this.#counts.pending();
    return shortfall && `${shortfall}; ${describeInstances(this.instances)}`;
  }

  /** The operator resolves the only error that this application may report. */
  reportedError(): undefined {
    return undefined;
  }

  causes(): readonly RegExp[] {
    return [];
  }

  expected(): Results {
    return this.#counts.expected;
  }

  actual(): Results {
    return this.#counts.actual;
  }

  #topology(): Topology {
    const builder = new StreamsBuilder();
    const clicks = builder.stream(INPUT, TEXT);
    const keyed = this.#repartition && clicks.repartition({ ...TEXT, name: 'keyed', ...this.#repartition });
    (keyed ?? clicks).groupByKey(TEXT).count({ name: 'counts' }).toStream().mapValues(String).to(OUTPUT, TEXT);
    return builder.build();
  }

  /** Returns false if the error has no cause. */
  #followAdvice({ before, now }: PartitionCountError): boolean {
    if (
      this.#repartition !== undefined ||
      !this.#inputCounts.has(before) ||
      !this.#inputCounts.has(now) ||
      before === now
    )
      return false;
    this.world.counters.count('applications repartitioned as advised');
    this.#repartition = { partitions: before };
    for (const instance of this.instances) instance.crash();
    return true;
  }
}
