/** Injected bugs in conditional appends and in the key index. Each violates a rule in append-checker.ts. */
import type { AppendCondition } from '@barnabas/log';
import { refusal } from '@barnabas/protocol';
import { wrapEachLog } from '../../cluster/injected-bugs/log-bugs.js';
import type { ClusterBug } from '../../cluster/injected-bugs/injected-bug.js';
import { withOverrides } from '../../kernel/overrides.js';

/** Makes leaders check an altered version of each condition. */
const withAlteredCondition = (
  what: (condition: AppendCondition) => AppendCondition,
): NonNullable<ClusterBug['logs']> => {
  return (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        appendAsLeader: (batches, { condition, ...options }) =>
          log.appendAsLeader(batches, condition === undefined ? options : { ...options, condition: what(condition) }),
      }),
    );
};

const ignoreEnds: ClusterBug = {
  name: 'ignore-expected-ends',
  description: 'a leader ignores the expected end offset of a conditional append',
  caughtBy: ['end-condition'],
  logs: withAlteredCondition(({ keys }) => ({ keys })),
};

const ignoreKeys: ClusterBug = {
  name: 'ignore-expected-keys',
  description: 'a leader ignores the expected key offset of a conditional append',
  caughtBy: ['key-condition'],
  logs: withAlteredCondition(({ endOffset }) => ({ endOffset, keys: [] })),
};

const rejectConditionalRetries: ClusterBug = {
  name: 'judge-retries',
  description: 'a retried conditional append is rejected because it conflicts with itself',
  caughtBy: ['conflict'],
  needs: ['reset', 'slowLink', 'leaderWithoutFollowers', 'kill'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        appendAsLeader: (batches, options) => {
          const result = log.appendAsLeader(batches, options);
          if (!result.duplicate || options.condition === undefined) return result;
          throw refusal('APPEND_CONFLICT', 'planted', { actualOffset: log.logEndOffset });
        },
      }),
    ),
};

const forgetEntries: ClusterBug = {
  name: 'forget-key-entries',
  description: 'the key index omits some records',
  caughtBy: ['key-history'],
  logs: (logs) =>
    wrapEachLog(logs, (log) =>
      withOverrides(log, {
        readKey: async (request) => {
          const result = await log.readKey(request);
          return { ...result, records: result.records.filter(({ offset }) => offset % 7 !== 5) };
        },
      }),
    ),
};

export const CONDITION_BUGS: readonly ClusterBug[] = [ignoreEnds, ignoreKeys, rejectConditionalRetries, forgetEntries];
