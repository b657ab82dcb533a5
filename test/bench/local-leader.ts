/**
 * A quorum whose leader runs in this process, as in a node with all roles. Local callers have no messaging overhead, so
 * the benchmark measures decision logic, group commit, and replication to two followers, which are separate processes
 * connected by real sockets.
 */
import { systemClock, systemRandom, systemTimers } from '@barnabas/common/node';
import { noMetrics, silentLogger } from '@barnabas/common';
import { controllerConfig, createController } from '@barnabas/controller';
import { toBarnabasError, v1 } from '@barnabas/protocol';
import { LocalNetwork, createConnector, serve } from '@barnabas/rpc';
import type { RunningServer } from '@barnabas/rpc';
import { levelStoreFactory } from '@barnabas/store';
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Controllers } from '../faults/quorum/controllers.js';

const LOCAL_NODE_ID = 1;

export class LocalLeader {
  private constructor(
    private readonly others: Controllers,
    private readonly server: RunningServer,
    private readonly role: ReturnType<typeof createController>,
    readonly admin: ReturnType<Controllers['admin']>,
  ) {}

  static async start(directory: string, electionTimeoutMs: number): Promise<LocalLeader> {
    const dataDir = path.join(directory, 'local-leader');
    fs.mkdirSync(dataDir, { recursive: true });
    const others = await Controllers.start({ dataDir, electionTimeoutMs, absent: LOCAL_NODE_ID });
    const local = new LocalNetwork();
    const connector = createConnector({ local });
    const role = createController({
      config: controllerConfig.parse({
        ...others.settings,
        'node.id': LOCAL_NODE_ID,
        'cluster.id': others.clusterId,
        'controller.listeners': `CONTROLLER://${others.address(LOCAL_NODE_ID)}`,
        'metadata.log.dir': path.join(dataDir, `controller-${LOCAL_NODE_ID}`),
      }),
      environment: {
        clock: systemClock,
        timers: systemTimers,
        random: systemRandom,
        logger: silentLogger,
        metrics: noMetrics,
      },
      connector,
      store: levelStoreFactory,
    });
    const [host = '', port = ''] = others.address(LOCAL_NODE_ID).split(':');
    const server = await serve({ listen: { host, port: Number(port) }, services: role.services });
    local.register(others.address(LOCAL_NODE_ID), role.services);
    await role.start({ host, port: Number(port) });
    const admin = connector.channel(others.address(LOCAL_NODE_ID)).client(v1.AdminServiceDefinition);
    const leader = new LocalLeader(others, server, role, admin);
    await leader.#lead();
    return leader;
  }

  async stop(): Promise<void> {
    await this.role.stop(1_000);
    await this.server.stop(0);
    await this.others.close();
  }

  async #lead(): Promise<void> {
    const leaderId = await this.others.untilLevel();
    if (leaderId !== LOCAL_NODE_ID) {
      await this.others.admin(leaderId).transferQuorumLeadership({ to: LOCAL_NODE_ID, timeoutMs: 10_000 });
    }
    // The leader accepts changes once all entries of earlier terms are applied.
    while (!(await this.#decides())) await sleep(10);
  }

  async #decides(): Promise<boolean> {
    try {
      await this.admin.incrementalAlterConfigs({ resources: [], validateOnly: true });
      return true;
    } catch (error) {
      if (toBarnabasError(error).errorName === 'NOT_CONTROLLER') return false;
      throw error;
    }
  }
}
