/** Runs the steps of self-healing while this controller is active, and describes them. core/healing.ts decides. */
import type { Timer } from '@barnabas/common';
import { hasControllerState, healingMovesOf } from '@barnabas/metadata';
import type { ConfiguredBroker, HealingMoveImage, MetadataImage } from '@barnabas/metadata';
import { v1 } from '@barnabas/protocol';
import type { Environment } from '@barnabas/rpc';
import { heal, HealingHistory, healingModeOf, HealingRules, lacksReplicas, ManualPlacements } from '../core/index.js';
import type { Decision, HealingSettings, HealingStep } from '../core/index.js';

export interface HealerOptions {
  readonly settings: HealingSettings;
  readonly defaults: ConfiguredBroker;
  readonly withFailedDisks: ReadonlySet<number>;
  readonly environment: Pick<Environment, 'clock' | 'timers' | 'logger'>;
  /** The image with all decisions made so far. */
  readonly image: () => MetadataImage;
  /** Resolves to undefined if this controller is no longer active. */
  readonly submit: (decide: (image: MetadataImage) => Decision<HealingStep>) => Promise<HealingStep | undefined>;
}

const IDLE_STEP_MS = 10_000;
const BUSY_STEP_MS = 500;
/** Pauses of this many times the duration of a step keep it from delaying requests. */
const PAUSE_FACTOR = 10;
const MAX_RECENT_MOVES = 20;
const MODES = { on: v1.HealingMode.ON, paused: v1.HealingMode.PAUSED, off: v1.HealingMode.OFF };

export class Healer {
  readonly history = new HealingHistory();
  /** Only the simulator replaces them. */
  rules: HealingRules;
  #timer: Timer | undefined;
  /** Incremented to cancel the step of an earlier activation. */
  #generation = 0;
  #stepMs = 0;
  #problemCount = 0;

  constructor(private readonly options: HealerOptions) {
    this.rules = new HealingRules(options.settings);
  }

  start(): void {
    this.stop();
    this.history.activate(this.options.environment.clock.monotonic());
    this.#arm();
  }

  stop(): void {
    this.#generation++;
    this.#problemCount = 0;
    this.#timer?.cancel();
  }

  /** The problems of the latest step. */
  get problemCount(): number {
    return this.#problemCount;
  }

  underReplicatedInternalTopics(image: MetadataImage): string[] {
    const goals = this.history.internalTopics.of(image, this.options.withFailedDisks);
    return goals.filter(lacksReplicas).map(({ topic }) => topic.name);
  }

  describe(image: MetadataImage): v1.DescribeHealingResponse {
    const nowMs = this.options.environment.clock.monotonic();
    const { hold, started, problems } = this.#decide(image, { isPreview: true }).response;
    const moves = healingMovesOf(image).moves.map((move) => describeMove(image, move, this.history.ageOf(move, nowMs)));
    const recentMoves = this.history.ended
      .slice(0, MAX_RECENT_MOVES)
      .map(({ move, atMs }) => describeMove(image, move, nowMs - atMs));
    const names = this.underReplicatedInternalTopics(image);
    const idle = problems.length > 0 ? 'Some problems need an operator.' : 'There is nothing to do.';
    return {
      mode: MODES[healingModeOf(image)],
      status: hold ?? (moves.length + started.length > 0 ? 'Replicas are being moved.' : idle),
      moves,
      recentMoves,
      problems: [...problems],
      manualPartitions: new ManualPlacements(image).count,
      ...(names.length > 0 && { underReplicatedInternalTopics: { names } }),
    };
  }

  #arm(): void {
    const { environment, image, settings } = this.options;
    const isBusy = healingMovesOf(image()).moves.length > 0 || this.history.scans.isRepairUnfinished;
    const pauseMs = Math.min(isBusy ? BUSY_STEP_MS : IDLE_STEP_MS, settings.delayMs / 10);
    this.#timer = environment.timers.after(Math.max(pauseMs, PAUSE_FACTOR * this.#stepMs), () => void this.#step());
  }

  async #step(): Promise<void> {
    const { environment, image, submit } = this.options;
    const generation = this.#generation;
    if (!hasControllerState(image())) return this.#arm();
    const step = await submit((latest) => {
      const startedMs = environment.clock.monotonic();
      this.history.observeDepartures(latest, startedMs);
      this.history.observeOfflineReplicas(latest, this.options.withFailedDisks, startedMs);
      const decision = this.#decide(latest);
      this.#stepMs = environment.clock.monotonic() - startedMs;
      return decision;
    });
    if (generation !== this.#generation) return;
    if (step !== undefined) this.#log(step);
    this.#arm();
  }

  #decide(image: MetadataImage, { isPreview = false } = {}): Decision<HealingStep> {
    const { defaults, withFailedDisks, environment } = this.options;
    return heal(image, {
      history: this.history,
      rules: this.rules,
      defaults,
      withFailedDisks,
      nowMs: environment.clock.monotonic(),
      isPreview,
    });
  }

  #log({ started, problems }: HealingStep): void {
    const { environment, image } = this.options;
    for (const move of started) {
      const { topic, partition, from, to, reason } = describeMove(image(), move, 0);
      environment.logger.info('Self-healing is moving a partition', { topic, partition, from, to, reason });
    }
    if (problems.length > 0 && this.#problemCount === 0) {
      environment.logger.warn('Self-healing needs an operator', {
        problem: problems[0],
        action: 'run "barnabas healing status"',
      });
    }
    this.#problemCount = problems.length;
  }
}

function describeMove(image: MetadataImage, move: HealingMoveImage, ageMs: number): v1.HealingMove {
  const { topicId, partition, from, to } = move;
  const reasons: Readonly<Record<HealingMoveImage['reason'], string>> = {
    gone: 'restores the replication factor after the loss of a broker or a disk',
    disk: `a disk of broker ${from.join()} is filling up`,
    spread:
      from.length === 0
        ? 'adds the missing replicas of an internal topic'
        : 'spreads the replicas across more racks or machines',
    fill:
      to.length === 0
        ? 'changes the preferred leader to even out leaders'
        : `broker ${to.join()} has less than its share of replicas`,
  };
  const topic = image.topics.withId(topicId)?.name ?? topicId;
  return { topic, partition, from: [...from], to: [...to], reason: reasons[move.reason], ageMs: Math.round(ageMs) };
}
