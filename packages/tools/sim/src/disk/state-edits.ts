/** Changes the checkpoints of logs' states as they are written, for injected bugs. The format is that of @barnabas/log. */
import { crc32c } from '@barnabas/protocol';
import type { Disk, StoreOperation } from '@barnabas/store';
import { withOverrides } from '../kernel/overrides.js';

/** The parts of a checkpoint that injected bugs change. */
export interface StateCheckpoint {
  readonly seal: { readonly fingerprint: string; readonly lt: string };
  readonly state: { readonly active: { readonly endOffset: number }; readonly producers: readonly unknown[] };
}

const [CRC_AT, BODY_AT] = [1, 5];

/** Passes each write of a state checkpoint through `edit`, which returns the operations to apply instead. */
export function withStateWrites(
  files: Disk,
  edit: (operation: StoreOperation, log: string) => readonly StoreOperation[],
): Disk {
  const edited = (operation: StoreOperation): readonly StoreOperation[] => {
    const key = Buffer.from(operation.key).toString();
    return key.startsWith('state/') ? edit(operation, key) : [operation];
  };
  return withOverrides(files, {
    open: async (location, options) => {
      const store = await files.open(location, options);
      if (!location.endsWith('/checkpoints')) return store;
      return withOverrides(store, { write: (operations, how) => store.write(operations.flatMap(edited), how) });
    },
  });
}

/** `previous` is the log's last checkpoint in this process, as it was before the change. */
export function withStates(
  files: Disk,
  change: (checkpoint: StateCheckpoint, previous: StateCheckpoint | undefined) => StateCheckpoint,
): Disk {
  const previous = new Map<string, StateCheckpoint>();
  return withStateWrites(files, (operation, log) => {
    if (operation.type === 'del') return [operation];
    const checkpoint = JSON.parse(Buffer.from(operation.value.subarray(BODY_AT)).toString()) as StateCheckpoint;
    const body = Buffer.from(JSON.stringify(change(checkpoint, previous.get(log))));
    previous.set(log, checkpoint);
    const value = Buffer.concat([operation.value.subarray(0, BODY_AT), body]);
    value.writeUInt32BE(crc32c(body), CRC_AT);
    return [{ ...operation, value }];
  });
}
