/**
 * Runs the steps of `barnabas storage recover-quorum` on a controller's machine.
 *
 *   working-quorum   the command rejects a recovery while it can reach a working quorum
 */
import { planRecovery, writeNewQuorum } from '@barnabas/controller';
import type { RecoveryPlan, RecoveryPlanOptions, RecoverySource } from '@barnabas/controller';
import { TopicsImage, changesFileOf, decodeImageFile, joinImageFiles } from '@barnabas/metadata';
import { BarnabasError } from '@barnabas/protocol';
import { StoreError } from '@barnabas/store';
import type { ControllerNode } from '../cluster/nodes/controller-node.js';
import { Scope } from '../kernel/scheduler.js';
import { Violation } from '../kernel/violation.js';
import type { ProductionBroker } from './nodes.js';
import { METADATA_DIR, controllerAddress } from './plan.js';
import type { CarelessWorld } from './world.js';

const LEADER_EPOCH_MARGIN = 150;

export interface RecoveryCommand {
  readonly controller: ControllerNode;
  /** The brokers whose data directories are given with --from. */
  readonly from: readonly ProductionBroker[];
  readonly acceptsLoss: boolean;
  /** Whether the operator picks any source with --use. Otherwise it does so only if the command asks for a choice. */
  readonly usesAnySource?: boolean;
  /** The process is killed this long after it begins to write. */
  readonly interruptAfterMs?: number | undefined;
}

/** Stops the controller first. Resolves with whether the command succeeded. */
export async function recoverQuorum(world: CarelessWorld, command: RecoveryCommand): Promise<boolean> {
  const { controller, interruptAfterMs } = command;
  if (controller.isAbsent) return false;
  controller.kill();
  controller.isAbsent = true;
  const scope = new Scope(world.scheduler, `recover-quorum on ${controller.name}`);
  try {
    await scope.delay(100, 'starts');
    const options = optionsOf(world, command, scope);
    const plan = withSmallerEpochs(await planChecked(world, world.bug.recoveryOptions?.(options) ?? options));
    nameLosses(world, plan, options.acceptsLoss);
    const image = world.bug.recoveredImage?.(plan) ?? plan.image;
    const voter = { nodeId: controller.id, endpoint: controllerAddress(controller.id) };
    world.counters.count('recoveries begun');
    const written = writeNewQuorum({ ...options, ...plan, ...voter, image }).then(() => true);
    const killed = interruptAfterMs === undefined ? [] : [scope.delay(interruptAfterMs, 'is killed').then(() => false)];
    const isDone = await Promise.race([written, ...killed]);
    world.note(isDone ? 'recoveries' : 'recoveries interrupted', `${controller.name} from ${plan.newest.name}`);
    if (isDone) world.superseded.delete(controller.name);
    return isDone;
  } catch (error) {
    if (!(error instanceof BarnabasError || error instanceof StoreError)) throw error;
    world.note('recoveries rejected', `${controller.name}: ${error.message}`);
    if (error.message.includes('still starting')) {
      for (const broker of world.brokers) if (!broker.isServing) broker.kill();
    }
    return false;
  } finally {
    scope.end();
    world.network.died(controller.host, scope, 'kill');
    await controller.disk.loseProcess();
    controller.isAbsent = false;
  }
}

function optionsOf(world: CarelessWorld, command: RecoveryCommand, scope: Scope): RecoveryPlanOptions {
  const { controller, from, acceptsLoss, usesAnySource = false } = command;
  const { connector, files, environment } = controller.commandDependencies(scope);
  const copies = from.flatMap(copiesOf);
  return {
    store: files,
    directory: METADATA_DIR,
    copies,
    controllers: world.controllers.map(({ id }) => controllerAddress(id)),
    endpoint: controllerAddress(controller.id),
    network: { controllers: connector, brokers: connector },
    use: usesAnySource ? world.rng.pick([METADATA_DIR, ...copies.map(({ name }) => name)]) : undefined,
    acceptsLoss,
    nowMs: environment.clock.now(),
    random: world.rng,
  };
}

function copiesOf({ metadataCopies }: ProductionBroker): RecoverySource[] {
  return [...metadataCopies.objects]
    .filter(([name]) => /^broker-\d+(\.forgotten-.*)?$/.test(name))
    .map(([name, bytes]) => {
      const image = decodeImageFile(joinImageFiles(bytes, metadataCopies.objects.get(changesFileOf(name))));
      return { name, image, isControllerLog: false };
    });
}

async function planChecked(world: CarelessWorld, options: RecoveryPlanOptions): Promise<RecoveryPlan> {
  const active = world.activeController;
  const startedMs = world.scheduler.elapsedMs;
  const term = active?.status?.term;
  const plan = await planRecovery(options).catch((error: unknown) => {
    const choices = [...String(error).matchAll(/(\S+) \(history /g)].map(([, name]) => name);
    if (choices.length === 0) throw error;
    world.note('choices between histories', String(error));
    return planRecovery({ ...options, use: world.rng.pick(choices) });
  });
  if (world.silencedUntilMs < startedMs && active?.isActive === true && active.status?.term === term)
    world.fail(new Violation('working-quorum', 'a working quorum was recovered', { active: active.name }));
  return plan;
}

/**
 * Lowers the margin by which a recovery raises leader epochs. A log that is lost later skips offsets in proportion to its
 * epoch, and with the real margin that takes about 5,000 empty batches for each replica.
 */
function withSmallerEpochs(plan: RecoveryPlan): RecoveryPlan {
  const known = plan.sources.flatMap(({ image }) => [...image.topics.values()].flatMap(({ partitions }) => partitions));
  const limit = Math.max(0, ...known.map(({ leaderEpoch }) => leaderEpoch)) + LEADER_EPOCH_MARGIN;
  const { idsByName, namesByCollisionKey } = plan.image.topics;
  let { byId } = plan.image.topics;
  for (const topic of plan.image.topics.values()) {
    const partitions = topic.partitions.map((one) => ({ ...one, leaderEpoch: Math.min(one.leaderEpoch, limit) }));
    byId = byId.set(topic.id, { ...topic, partitions });
  }
  return { ...plan, image: { ...plan.image, topics: new TopicsImage(byId, idsByName, namesByCollisionKey) } };
}

/** The plan is shown before anything is written. Its losses apply to the leaders of the histories that it gives up. */
function nameLosses(world: CarelessWorld, plan: RecoveryPlan, acceptsLoss: boolean): void {
  const { losses, newerBrokers, silentBrokers, image } = plan;
  world.trace.note(`  operator: the plan is ${JSON.stringify({ losses, newerBrokers, silentBrokers, acceptsLoss })}`);
  const givesUpUnknownChanges = acceptsLoss && newerBrokers.length + silentBrokers.length > 0;
  const earlierTopics = new Set(world.allPartitions().map(({ topic }) => topic));
  for (const { topic } of world.ledger.appended.values()) earlierTopics.add(topic);
  world.ledger.onLossNamed(({ topic, topicId, partition, leaderEpoch }) => {
    const recovered = image.topics.partition(topicId, partition);
    if (recovered === undefined && givesUpUnknownChanges && earlierTopics.has(topic)) return true;
    const isNamed = losses.topics.includes(topic) || losses.partitions.includes(`${topic}-${partition}`);
    return isNamed && leaderEpoch < (recovered?.leaderEpoch ?? Infinity);
  });
}
