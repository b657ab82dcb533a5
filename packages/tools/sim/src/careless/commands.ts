/** Runs admin commands. Each is a new process, as with the CLI, and may be rejected or time out. */
import type { Admin } from '@barnabas/client';
import { BarnabasError } from '@barnabas/protocol';
import { ClientProcess } from '../cluster/clients/client-process.js';
import type { CarelessWorld } from './world.js';

export class Commands {
  #started = 0;
  #running = 0;

  constructor(private readonly world: CarelessWorld) {}

  get isIdle(): boolean {
    return this.#running === 0;
  }

  /** Never rejects. */
  async run(name: string, args: unknown, call: (admin: Admin) => Promise<unknown>): Promise<void> {
    const { world } = this;
    const process = new ClientProcess(world, `command-${this.#started++}`);
    world.trace.note(`  operator: runs ${name} ${JSON.stringify(args)}`);
    this.#running += 1;
    try {
      await call(process.client.admin());
      world.note(`${name} succeeded`);
    } catch (error) {
      if (error instanceof BarnabasError) world.note(`${name} failed`, error.message);
      else world.fail(error);
    } finally {
      this.#running -= 1;
      process.kill();
    }
  }
}
