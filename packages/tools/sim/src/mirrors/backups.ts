/** Runs the production code of `barnabas backup create` and `barnabas backup restore --topic` against the primary. */
import { createBackup, restoreBackup, serveSegments } from '@barnabas/cli/parts';
import type { Generation, StartServer } from '@barnabas/cli/parts';
import { MemoryBudget, present, silentLogger } from '@barnabas/common';
import { BarnabasError } from '@barnabas/protocol';
import type { OrdinaryLife } from '../life/ordinary-life.js';
import { MemoryBackupFiles } from './backup-files.js';
import { call, contextOf } from './commands.js';
import type { MirrorsWorld } from './world.js';

export class Backups {
  readonly #files = new MemoryBackupFiles();
  #attempts = 0;
  /** The world's number of failovers at the last backup. */
  #failovers = 0;

  constructor(private readonly world: MirrorsWorld) {}

  /** Only a failover may make `--adopt` necessary. */
  async create(life: OrdinaryLife): Promise<Generation> {
    const { primary, failovers } = this.world;
    // The simulated brokers have no users or ACLs.
    const none = async () => ({});
    const options = {
      adopt: failovers > this.#failovers,
      keepMs: undefined,
      users: none,
      rules: none,
      expire: async () => [],
    };
    const generation = await call(life, primary, (client, process) =>
      createBackup(contextOf(primary, process), client, this.#files, { ...options, id: `backup-${this.#attempts++}` }),
    );
    this.#failovers = failovers;
    return present(generation, 'a generation');
  }

  /** Restores the topic from the newest generation. In some runs, the first attempt is killed. */
  async restore(life: OrdinaryLife, topic: string): Promise<void> {
    const { primary, network, rng, counters, bug } = this.world;
    const stored = await this.#files.catalog();
    const catalog = { ...stored, generations: stored.generations.map((one) => bug.onRestore?.(one) ?? one) };
    let killAfterMs = rng.chance(0.3) ? rng.between(1, 600) : undefined;
    await call(
      life,
      primary,
      (client, process) => {
        const { name: host, scope } = process;
        const startServer: StartServer = async ({ listen: { port }, services }) => {
          network.listen(network.host(host), scope, services, silentLogger, MemoryBudget.unlimited(scope));
          return { port, stop: async () => {} };
        };
        const restored = restoreBackup(contextOf(primary, process), client, catalog, { topic }, (plan) =>
          serveSegments(this.#files, plan.generation.id, plan.topics, { host, port: 7900 }, startServer),
        );
        const delayMs = killAfterMs;
        killAfterMs = undefined;
        if (delayMs === undefined) return restored;
        const killed = scope.delay(delayMs, 'is killed').then(() => {
          counters.count('restores interrupted');
          throw new BarnabasError('REQUEST_TIMED_OUT', 'The command was killed');
        });
        return Promise.race([restored, killed]);
      },
      /exists, and a restore never overwrites/,
    );
  }
}
