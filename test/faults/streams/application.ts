/**
 * The application under test, configured by its arguments: BOOTSTRAP STATE-DIR GUARANTEE THREADS STANDBYS
 * [INSTANCE-ID].
 */
import type { StreamsOptions } from '@barnabas/streams';
import { APPLICATION, topology as build } from './topology.js';

/** The events that an instance prints, one per line. */
export interface Report {
  readonly state?: string;
  /** The changelog offsets that a task's store had to restore when it was opened. */
  readonly restored?: number;
  readonly taskId?: string;
}

export const report = (line: Report): void => console.log(JSON.stringify(line));

const [bootstrap = '', stateDir = '', guarantee, , standbys, groupInstanceId] = process.argv.slice(2);

export const topology = build();
export const options: StreamsOptions = {
  applicationId: APPLICATION,
  client: { bootstrap: bootstrap.split(',') },
  stateDir,
  processingGuarantee: guarantee as NonNullable<StreamsOptions['processingGuarantee']>,
  commitIntervalMs: 100,
  numStandbyReplicas: Number(standbys),
  ...(groupInstanceId === undefined ? {} : { groupInstanceId }),
  onRestore: ({ taskId, isStandby, startOffset, offset, endOffset }) => {
    if (offset === endOffset && !isStandby) report({ taskId, restored: endOffset - startOffset });
  },
};
