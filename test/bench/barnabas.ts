/**
 * Benchmarks Barnabas as users run it: a real all-in-one process, with this process as the producer or consumer. Write
 * amplification is computed from the server's I/O counters.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { BarnabasClient } from '@barnabas/client';
import type { SecuritySettings } from '@barnabas/rpc';
import fs from 'node:fs';
import path from 'node:path';
import { performance } from 'node:perf_hooks';
import { Server } from '../support/server.js';
import { residentBytes, writtenBytes } from './measure.js';
import { Workload } from './workload.js';

export interface SubjectOptions {
  /** The name of its directory, if several servers run. */
  readonly name?: string;
  readonly set?: Readonly<Record<string, string>>;
  /** The client configuration for this server. */
  readonly security?: SecuritySettings;
}

export class Subject extends Workload {
  private constructor(
    readonly server: Server,
    client: BarnabasClient,
    /** Milliseconds from spawning the process to the first acknowledged record, on an empty disk. */
    readonly firstAckMs: number,
    private readonly dataDir: string,
  ) {
    super(client, { serverPids: () => [server.pid], replicationFactor: 1 });
  }

  static async start(directory: string, options: SubjectOptions = {}): Promise<Subject> {
    const { name = 'barnabas', set = {}, security } = options;
    const dataDir = path.join(directory, name);
    const started = performance.now();
    const server = await Server.start({ dataDir, set });
    const client = new BarnabasClient({ bootstrap: server.bootstrap, clientId: 'bench', security });
    const producer = client.producer({ lingerMs: 0 });
    await producer.send({ topic: 'first', value: 'record' });
    const firstAckMs = performance.now() - started;
    await producer.close();
    return new Subject(server, client, firstAckMs, dataDir);
  }

  async stop(): Promise<void> {
    await this.client.close();
    await this.server.stop();
    fs.rmSync(this.dataDir, { recursive: true, force: true });
  }

  residentBytes(): number | undefined {
    return residentBytes(this.server.pid);
  }

  /** Bytes that the server wrote to the disk for each byte of records, once LevelDB has settled. */
  async writeAmplification(totalBytes: number): Promise<number | undefined> {
    const { pid } = this.server;
    const before = writtenBytes(pid);
    if (before === undefined) return undefined;
    const { bytes, topic } = await this.produce({ acks: 'all', recordBytes: 1024, totalBytes, fsync: true });
    let written = writtenBytes(pid) ?? 0;
    for (let quiet = 0; quiet < 4; ) {
      await sleep(500);
      const now = writtenBytes(pid) ?? 0;
      // An idle node still writes a few pages a second to probe its disks.
      quiet = now - written <= 64 * 1024 ? quiet + 1 : 0;
      written = now;
    }
    await this.dropTopic(topic);
    return (written - before) / bytes;
  }
}
