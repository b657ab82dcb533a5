/**
 * The bucket of tiered storage. The operator never damages it.
 *
 *   tiered-deletion   an object is deleted only after the destruction rule has permitted that for all of its offsets
 */
import { partitionDataId } from '@barnabas/common';
import type { DestructionDecision, DestructionTarget } from '@barnabas/common';
import { partitionOfDirectory } from '@barnabas/log';
import { BarnabasError, splitBatches, validateBatch } from '@barnabas/protocol';
import { MemoryObjects } from '@barnabas/store';
import type { Simulation } from '../kernel/simulation.js';
import { Violation } from '../kernel/violation.js';
import { tagsOf, recordKey } from './census.js';
import type { DiskContents } from './census.js';

const NAME = /\/([^/]+)\/(\d+)-(\d+)-\d+-(\d+)\.segment$/;

export class Bucket extends MemoryObjects {
  readonly #permitted: DestructionTarget[] = [];
  readonly #keys = new WeakMap<Buffer, readonly string[]>();
  #sim: Simulation | undefined;

  /** Call it before the first event. */
  watch(sim: Simulation): void {
    this.#sim = sim;
    sim.destructionChecks.push(({ verdict, target }: DestructionDecision) => {
      if (verdict === 'destroy' && target.kind === 'tiered-objects') this.#permitted.push(target);
    });
  }

  override async put(name: string, body: Buffer): Promise<void> {
    await super.put(name, body);
    this.#sim?.counters.count('segments tiered');
  }

  override async delete(name: string): Promise<void> {
    const [, directory = '', from, to] = NAME.exec(name) ?? [];
    const log = partitionOfDirectory(directory);
    const isPermitted = this.#permitted.some(
      ({ id, startOffset = 0, endOffset = Infinity }) =>
        log !== undefined && id === partitionDataId(log) && startOffset <= Number(from) && Number(to) <= endOffset,
    );
    if (!isPermitted) this.#sim?.fail(new Violation('tiered-deletion', 'no permit covers a deleted object', { name }));
    await super.delete(name);
    this.#sim?.counters.count('tiered objects deleted');
  }

  contents(): DiskContents {
    const all = new Set<string>();
    for (const [name, body] of this.objects) {
      const keys = this.#keys.get(body) ?? intactKeys(body.subarray(0, Number(NAME.exec(name)?.[4])));
      this.#keys.set(body, keys);
      for (const key of keys) all.add(key);
    }
    return { live: all, all };
  }
}

function intactKeys(batches: Buffer): string[] {
  const keys: string[] = [];
  try {
    for (const { bytes } of splitBatches(batches)) {
      validateBatch(bytes);
      for (const { tag, offset } of tagsOf(bytes)) keys.push(recordKey(tag, offset));
    }
  } catch (error) {
    if (!(error instanceof BarnabasError)) throw error;
  }
  return keys;
}
