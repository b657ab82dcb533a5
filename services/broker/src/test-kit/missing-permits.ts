/**
 * Destructive calls that the compiler and the linter must reject. Nothing runs this file: `npm run check` fails if
 * one of its directives has no error to suppress. Protocol: docs/protocols/destruction.md
 */
// oxlint-disable-next-line barnabas/needs-permit
import fs, { rmSync } from 'node:fs';
// oxlint-disable-next-line barnabas/needs-permit
import { unlink as renamed } from 'node:fs/promises';
import type { FileHandle } from 'node:fs/promises';
import { DISPOSABLE } from '@barnabas/common';
import type { DestructionDecision, DestructionPermit, SetAsideDecision } from '@barnabas/common';
// oxlint-disable-next-line barnabas/needs-permit
import { truncate } from '@barnabas/common/disk-io';
import { removePath, removePathSync } from '@barnabas/common/file-removal';
import type { LogManager, PartitionLog } from '@barnabas/log';
// oxlint-disable-next-line barnabas/needs-permit
import { deletion, levelStoreFactory, stateStoreFactory } from '@barnabas/store';
import type { KeyValueStore, ObjectStore } from '@barnabas/store';

export async function withoutPermit(
  logs: LogManager,
  log: PartitionLog,
  store: KeyValueStore,
  objects: ObjectStore,
): Promise<void> {
  // @ts-expect-error: no permit
  await log.truncateTo(0);
  // @ts-expect-error: no permit
  await log.truncateFullyAndStartAt(0);
  // @ts-expect-error: no permit
  await log.deleteRecordsBefore(1);
  // @ts-expect-error: no permit
  await logs.deleteLog(log.topicId, 0, {});
  // @ts-expect-error: no permit
  await levelStoreFactory.destroy('log');
  // @ts-expect-error: no permit
  await levelStoreFactory.salvage('log', {});
  // @ts-expect-error: no permit
  await store.clear({});
  // @ts-expect-error: no permit
  deletion(Buffer.of(1));
  // @ts-expect-error: no permit
  await objects.delete('segment');
  // @ts-expect-error: no permit
  await removePath('log');
  // @ts-expect-error: no permit
  removePathSync('log');
}

export async function withWrongPermit(
  log: PartitionLog,
  decision: DestructionDecision,
  kept: SetAsideDecision,
  permit: DestructionPermit,
): Promise<void> {
  await log.truncateTo(0, permit);
  // @ts-expect-error: the verdict has not been checked
  await log.truncateTo(0, decision);
  // @ts-expect-error: records are not disposable
  await log.truncateTo(0, DISPOSABLE.temporary);
  // @ts-expect-error: the rule has not created it
  await log.truncateTo(0, { verdict: 'destroy', target: kept.target, reason: kept.reason });
  // @ts-expect-error: a permit cannot be altered
  await log.truncateTo(0, { ...permit, target: kept.target });
  // @ts-expect-error: the set of reasons is closed
  await removePath('log', { disposable: 'temporary' });
  // oxlint-disable-next-line barnabas/needs-permit
  await log.truncateTo(0, decision as DestructionPermit);
}

export async function aroundPermits(store: KeyValueStore, file: FileHandle): Promise<unknown> {
  // oxlint-disable-next-line barnabas/needs-permit
  await fs.promises.rm('log');
  // oxlint-disable-next-line barnabas/needs-permit
  await fs.promises.truncate('log', 0);
  // oxlint-disable-next-line barnabas/needs-permit
  await file.truncate(0);
  // oxlint-disable-next-line barnabas/needs-permit
  const { rmdirSync } = await import('node:fs');
  // oxlint-disable-next-line barnabas/needs-permit
  await store.write([{ type: 'del', key: Buffer.of(1) }], { sync: true });
  return [rmSync, renamed, truncate, rmdirSync, stateStoreFactory];
}
