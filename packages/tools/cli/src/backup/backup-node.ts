/**
 * The node that runs on a backup directory during a backup or restore. It is a small, separate cluster whose topics
 * mirror the backed-up topics, with the same records at the same offsets (docs/protocols/mirroring.md).
 *
 * It never deletes data: retention and compaction are disabled.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { BarnabasClient } from '@barnabas/client';
import type { Admin } from '@barnabas/client';
import { silentLogger } from '@barnabas/common';
import { PrometheusMetrics } from '@barnabas/common/node';
import { startNode } from '@barnabas/node';
import type { RunningNode } from '@barnabas/node';

const CONFIG = {
  'controller.listeners': 'CONTROLLER://127.0.0.1:0',
  'controller.http.port': 0,
  'broker.http.port': 0,
  'log.retention.check.interval.ms': 2 ** 31 - 1,
  'log.cleaner.enable': false,
  'auto.create.topics.enable': false,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
};
const STOP_MS = 30_000;

export class BackupNode {
  /**
   * `listen` is the address at which the cluster being restored reaches this node. With a key file, its data is
   * encrypted.
   */
  static async open(
    directory: string,
    options: {
      readonly keysFile: string | null;
      readonly listen?: string | undefined;
      readonly signal?: AbortSignal | undefined;
    },
  ): Promise<BackupNode> {
    const { keysFile, listen = '127.0.0.1:0', signal } = options;
    const node = await startNode({
      roles: ['controller', 'broker'],
      dataDir: directory,
      config: { ...CONFIG, listeners: `CLIENT://${listen}`, 'encryption.keys.location': keysFile },
      logger: silentLogger,
      metrics: new PrometheusMetrics({ processMetrics: false }),
      ...(signal === undefined ? {} : { signal }),
    });
    // A fault surfaces through failing calls.
    node.failed.catch(() => {});
    return new BackupNode(node, new BarnabasClient({ bootstrap: node.bootstrap ?? '', clientId: 'backup' }));
  }

  readonly admin: Admin;

  private constructor(
    private readonly node: RunningNode,
    private readonly client: BarnabasClient,
  ) {
    this.admin = client.admin();
  }

  /** Whether all data of an earlier backup has been encrypted with the current key. */
  get isRenewed(): boolean {
    return this.node.isRenewed;
  }

  get address(): string {
    return this.node.bootstrap ?? '';
  }

  async close(): Promise<void> {
    await this.client.close(1_000);
    await this.node.stop(STOP_MS);
  }
}

/**
 * Builds the settings of a link that connects to a cluster as this command does. Secrets are stored in files, which
 * `forget` removes.
 */
export function linkSettings(
  bootstrap: readonly string[],
  security: Readonly<Record<string, string>> = {},
): { readonly settings: Readonly<Record<string, string>>; forget(): void } {
  const directory = mkdtempSync(path.join(tmpdir(), 'barnabas-backup-'));
  const inFile = (name: string, text: string): string => {
    const file = path.join(directory, name);
    writeFileSync(file, text, { mode: 0o600 });
    return file;
  };
  const settings: Record<string, string> = { 'bootstrap.servers': bootstrap.join(',') };
  for (const [key, value] of Object.entries(security)) {
    if (key === 'sasl.password') settings['sasl.password.location'] = inFile('password', value);
    else if (key === 'ssl.truststore.certificates') settings['ssl.truststore.location'] = inFile('ca.pem', value);
    else if (LINK_KEYS.has(key)) settings[key] = value.startsWith('.') ? path.resolve(value) : value;
  }
  return { settings, forget: () => rmSync(directory, { recursive: true }) };
}

const LINK_KEYS = new Set([
  'security.protocol',
  'ssl.truststore.location',
  'ssl.keystore.location',
  'ssl.endpoint.identification.algorithm',
  'sasl.mechanism',
  'sasl.username',
  'sasl.oauthbearer.token.endpoint.url',
]);
