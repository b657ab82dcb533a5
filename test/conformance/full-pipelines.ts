/** Injects a fault at a moment when every producer has later requests in flight after a stalled one. */
import type { ClusterNode } from '../support/process-cluster.js';
import { waitFor } from './driver.js';
import type { Run } from './driver.js';
import type { Lane } from './library-run.js';

/** A trickle keeps the streams open. The burst is about ten full batches, and a full batch is sent at once. */
const LOAD = { intervalMs: 1_500, batchBytes: 400, count: 100 };
/** The Go and Python producers' limit of requests on a stream. */
const MAX_IN_FLIGHT = 4;
/** The TypeScript producer does not expose its requests, so it must have this many records pending instead. */
const FULL_BACKLOG = 20;

/**
 * The stream must be idle, or an old request could time out before the burst. `backlog` is printed for each record, so
 * a lower total means that one has been acknowledged.
 */
function isStreaming({ events }: Run): boolean {
  const { event, total = 0 } = events.at(-1) ?? {};
  return (event === 'pipeline' && total === 0) || (event === 'backlog' && total < events.length);
}

function isFull({ events }: Run): boolean {
  const { event, total = 0 } = events.at(-1) ?? {};
  return (event === 'pipeline' && total === MAX_IN_FLIGHT) || (event === 'backlog' && total >= FULL_BACKLOG);
}

async function waitForAll(what: string, runs: readonly Run[], holds: (run: Run) => boolean): Promise<void> {
  await waitFor(what, () =>
    runs.every((run) => {
      if (run.isDone) throw new Error(`a producer finished while waiting for ${what}`);
      return holds(run);
    }),
  ).catch((error: Error) => {
    const states = runs
      .filter((run) => !holds(run))
      .map(({ command, events }) => JSON.stringify([command, events.slice(-5)]));
    throw new Error([error.message, ...states].join('\n'));
  });
}

/** Waits until a request that is now in flight has timed out in each producer. */
export async function waitForTimeouts(runs: readonly Run[]): Promise<void> {
  const seen = new Map(runs.map((run) => [run, run.events.length]));
  await waitForAll('the pipelined requests to time out', runs, (run) =>
    run.events.slice(seen.get(run)).some(({ event }) => event === 'retried' || event === 'overdue'),
  );
}

/** Freezes an in-sync replica until all pipelines are full, and then injects the fault. Fails if they do not fill. */
export async function withFullPipelines(
  lanes: readonly Lane[],
  stalled: ClusterNode,
  fault: (producers: readonly Run[]) => Promise<unknown>,
): Promise<void> {
  await waitFor(`${stalled.name} to be in sync`, () =>
    lanes.every(({ name, options }) =>
      options.observer.router.view.topic(name)?.partitions.every(({ isr }) => isr.includes(stalled.id)),
    ),
  );
  const producers = lanes.map((lane) => lane.startProducing(LOAD));
  const runs = producers.map(({ run }) => run);
  await waitForAll('the producers to use their streams', runs, isStreaming);
  stalled.process?.signal('SIGSTOP');
  const injected = waitForAll('the pipelines to fill', runs, isFull)
    .then(() => fault(runs))
    .finally(() => {
      if (stalled.isRunning) stalled.process?.signal('SIGCONT');
    });
  await Promise.all([injected, ...producers.map(({ stop }) => stop())]);
}
