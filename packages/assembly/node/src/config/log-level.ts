/**
 * A node's effective log level. In order of precedence: the cluster's dynamic configuration, the node's static
 * configuration, and the level that it was started with. A node without a broker uses the dynamic setting for all
 * brokers.
 */
import { dynamicLogLevel } from '@barnabas/metadata';
import type { LogLevel } from '@barnabas/common/node';
import type { MetadataSource } from '@barnabas/metadata';
import type { NodeConfig } from './node-config.js';

type Source = Pick<MetadataSource, 'image'>;

export class NodeLogLevel {
  #source: Source | undefined;
  #config: Pick<NodeConfig, 'broker'> | undefined;
  #cachedLevel: { readonly image: Source['image']; readonly level: LogLevel } | undefined;

  constructor(private readonly given: LogLevel) {}

  follow(source: Source, config: Pick<NodeConfig, 'broker'>): void {
    this.#source ??= source;
    this.#config = config;
  }

  get now(): LogLevel {
    const image = this.#source?.image;
    if (image === undefined) return this.given;
    if (this.#cachedLevel?.image !== image) {
      const broker = this.#config?.broker;
      const set = dynamicLogLevel(image, String(broker?.['node.id'] ?? ''));
      this.#cachedLevel = { image, level: set ?? broker?.['log.level'] ?? this.given };
    }
    return this.#cachedLevel.level;
  }
}
