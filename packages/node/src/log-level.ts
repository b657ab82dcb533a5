/**
 * The level that a node logs at: what its cluster was told while it runs, else what its configuration says, else what it
 * was started with. A node without a broker follows what is set for all of them.
 */
import { dynamicLogLevel } from '@barnabas/broker';
import type { LogLevel } from '@barnabas/common/node';
import type { NodeConfig } from './node-config.js';
import type { MetadataSource } from './users.js';

type Source = Pick<MetadataSource, 'image'>;

export class NodeLogLevel {
  #source: Source | undefined;
  #config: Pick<NodeConfig, 'broker'> | undefined;
  #known: { readonly image: Source['image']; readonly level: LogLevel } | undefined;

  constructor(private readonly given: LogLevel) {}

  follow(source: Source, config: Pick<NodeConfig, 'broker'>): void {
    this.#source ??= source;
    this.#config = config;
  }

  get now(): LogLevel {
    const image = this.#source?.image;
    if (image === undefined) return this.given;
    if (this.#known?.image !== image) {
      const broker = this.#config?.broker;
      const set = dynamicLogLevel(image, String(broker?.['node.id'] ?? ''));
      this.#known = { image, level: set ?? broker?.['log.level'] ?? this.given };
    }
    return this.#known.level;
  }
}
