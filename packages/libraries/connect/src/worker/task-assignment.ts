/** Assigns tasks to workers. Pure and deterministic. */

/** Maps each task id (see taskId) to its worker. */
export type Owners = Readonly<Record<string, string>>;

export const taskId = (connector: string, task: number): string => `${connector}:${task}`;

/**
 * Balances tasks so that workers' counts differ by at most one. A task moves only if its worker is gone or has more
 * than its share, so losing a worker moves only that worker's tasks.
 */
export function makePlan(before: Owners, workers: readonly string[], tasks: readonly string[]): Owners {
  if (workers.length === 0) return {};
  const tasksByWorker = new Map<string, string[]>(workers.map((worker) => [worker, []]));
  const unassigned: string[] = [];
  for (const task of tasks) (tasksByWorker.get(before[task] ?? '') ?? unassigned).push(task);

  const minPerWorker = Math.floor(tasks.length / workers.length);
  /** The number of workers that get one extra task. The most loaded workers come first, so that fewer tasks move. */
  let larger = tasks.length % workers.length;
  const byLoad = [...tasksByWorker].sort(([, left], [, right]) => right.length - left.length);
  const shares = new Map<string, number>();
  for (const [worker, workerTasks] of byLoad) {
    const share = larger > 0 ? minPerWorker + 1 : minPerWorker;
    if (larger > 0) larger -= 1;
    shares.set(worker, share);
    unassigned.push(...workerTasks.splice(share));
  }
  for (const [worker, workerTasks] of byLoad)
    workerTasks.push(...unassigned.splice(0, (shares.get(worker) ?? 0) - workerTasks.length));
  return Object.fromEntries(
    [...tasksByWorker].flatMap(([worker, workerTasks]) => workerTasks.map((task) => [task, worker])),
  );
}
