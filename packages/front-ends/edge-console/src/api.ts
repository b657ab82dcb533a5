/**
 * The named queries and mutations of the console page: GET and POST /console/api/NAME. Each calls the public API as the
 * caller, so the caller's permissions apply. A section that is forbidden or currently unavailable reports its own error
 * (`Part`), and the rest of the response is unaffected.
 */
import * as access from './api/access-control.js';
import * as activity from './api/activity.js';
import * as audit from './api/audit.js';
import * as cluster from './api/cluster.js';
import * as connect from './api/connect.js';
import * as deadLetters from './api/dead-letters.js';
import * as groups from './api/groups.js';
import * as queues from './api/queues.js';
import * as records from './api/records.js';
import * as schemas from './api/schemas.js';
import * as sql from './api/sql.js';
import * as topics from './api/topics.js';
import * as transactions from './api/transactions.js';
import type { Change, Page } from './pages.js';

const MODULES = [
  cluster,
  activity,
  topics,
  records,
  groups,
  queues,
  deadLetters,
  schemas,
  sql,
  transactions,
  access,
  audit,
  connect,
];

export const PAGES: ReadonlyMap<string, Page> = new Map(MODULES.flatMap(({ pages }) => Object.entries<Page>(pages)));
export const CHANGES: ReadonlyMap<string, Change> = new Map(
  MODULES.flatMap(({ changes }) => Object.entries<Change>(changes)),
);
