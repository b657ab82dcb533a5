/**
 * Determines whether a declared object is currently healthy, in addition to existing as declared. The Ready condition
 * reports the result, and the status shows the data that it is based on.
 */

/** The health of an object. It is healthy if `problem` is undefined. */
export interface Health {
  readonly problem?: { readonly reason: string; readonly message: string };
  /** Noteworthy state that is not a problem. */
  readonly note?: string;
  /** Fields of the status. */
  readonly statusFields: Readonly<Record<string, unknown>>;
}

export const HEALTHY: Health = { statusFields: {} };

/** A connector's or task's state, in Kafka Connect format. */
export interface ConnectorRun {
  readonly connector: TaskRun;
  readonly tasks: readonly (TaskRun & { readonly id: number })[];
}

interface TaskRun {
  readonly state: string;
  readonly worker_id?: string;
  /** The cause of a failure or retry. */
  readonly trace?: string;
  /** The time of the next automatic restart. */
  readonly restart_at?: string;
}

const FAILED = 'FAILED';
/** Keeps the status readable and small, since every change is sent to all watchers of the resource. */
const MAX_TRACE_LENGTH = 1_000;

/** `lag` is the number of records that a sink has not consumed yet. */
export function connectorHealth({ connector, tasks }: ConnectorRun, lag: number | undefined): Health {
  const statusFields = {
    connectorStatus: {
      connector: taskStatus(connector),
      tasks: tasks.map(({ id, ...run }) => ({ id, ...taskStatus(run) })),
    },
    ...(lag === undefined ? {} : { lag }),
  };
  const failed = tasks.filter(({ state }) => state === FAILED);
  const [first] = failed;
  if (first !== undefined) {
    const which = `task ${failed.map(({ id }) => id).join(', ')}`;
    return {
      statusFields,
      problem: { reason: 'TaskFailed', message: `${which} of ${tasks.length} failed: ${failureCause(first)}` },
    };
  }
  if (connector.state === FAILED) {
    return {
      statusFields,
      problem: { reason: 'ConnectorFailed', message: `the connector failed: ${failureCause(connector)}` },
    };
  }
  if (connector.state === 'PAUSED' || connector.state === 'STOPPED') {
    return { statusFields, note: `the connector is ${connector.state.toLowerCase()}` };
  }
  const waiting = tasks.find(({ state }) => state !== 'RUNNING') ?? (tasks.length === 0 ? connector : undefined);
  if (waiting === undefined) return { statusFields };
  return { statusFields, problem: { reason: 'Starting', message: 'not all tasks of the connector are running yet' } };
}

function taskStatus({ state, worker_id, trace, restart_at }: TaskRun): object {
  const fields = { state, worker_id, trace: trace?.slice(0, MAX_TRACE_LENGTH), restart_at };
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}

/** Uses only the first line of the trace; the rest is the stack. */
function failureCause({ trace = 'the workers reported no cause', restart_at: restartsAt }: TaskRun): string {
  const [line = ''] = trace.slice(0, MAX_TRACE_LENGTH).split('\n');
  return restartsAt === undefined ? line : `${line}; it restarts at ${restartsAt}`;
}

export interface MirrorRun {
  readonly coordinatorId: number;
  /** Empty until the source cluster has responded. */
  readonly sourceClusterId: string;
  readonly problems: readonly string[];
}

export function mirrorHealth({ coordinatorId, sourceClusterId, problems }: MirrorRun, lag: number | undefined): Health {
  const statusFields = {
    ...(sourceClusterId === '' ? {} : { sourceClusterId }),
    ...(lag === undefined ? {} : { lag }),
  };
  const [first] = problems;
  if (first !== undefined) return { statusFields, problem: { reason: 'SourceFailed', message: problems.join('; ') } };
  if (coordinatorId !== -1 && sourceClusterId !== '') return { statusFields };
  return { statusFields, problem: { reason: 'Starting', message: 'the source cluster has not responded yet' } };
}

const PUSH_REASONS: Readonly<Record<string, string>> = { TARGET_DOWN: 'TargetDown', FAILED: 'DeliveryFailed' };

/** Takes the state of a push subscription on one gateway. */
export function pushHealth({ state, problem }: { readonly state: string; readonly problem: string }): Health {
  if (state === 'RUNNING') return HEALTHY;
  if (state === 'STANDBY') return { ...HEALTHY, note: 'nothing is delivered until the mirror is promoted' };
  const message = problem.slice(0, MAX_TRACE_LENGTH) || 'the gateway has not started the delivery yet';
  return { ...HEALTHY, problem: { reason: PUSH_REASONS[state] ?? 'Starting', message } };
}

export interface TopicRun {
  readonly topicId: string;
  readonly partitions: readonly { readonly partition: number; readonly leader: number }[];
}

export function topicHealth({ topicId, partitions }: TopicRun): Health {
  const offline = partitions.filter(({ leader }) => leader === -1).map(({ partition }) => partition);
  if (offline.length === 0) return { statusFields: { topicId } };
  const which = `${offline.slice(0, 10).join(', ')}${offline.length > 10 ? ', …' : ''}`;
  const message = `${offline.length} of ${partitions.length} partitions have no leader: ${which}`;
  return { statusFields: { topicId }, problem: { reason: 'Offline', message } };
}
