/**
 * A sequence of Connect REST calls, the same for Apache Kafka Connect and for Barnabas. kafka-responses.json has the
 * responses of Kafka Connect 4.4.0, and connect.integration.test.ts compares ours with them.
 *
 * Both have two connectors: demo.DemoSource (keys topic, password, limit, fail; each task writes lines, and fails if
 * `fail` is true) and demo.DemoSink (key target).
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

export interface Call {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly body?: unknown;
  /** Repeat the call until the response contains this text. */
  readonly until?: string;
  /** A precondition: polled until its `until` matches. Its response is not compared. */
  readonly after?: Call;
}

export interface RestResponse {
  readonly status: number;
  readonly body: unknown;
}

const source = { 'connector.class': 'demo.DemoSource', topic: 'lines', limit: '3', 'tasks.max': '2' };
const get = (path: string, until?: string): Call => ({
  method: 'GET',
  path,
  ...(until === undefined ? {} : { until }),
});
const put = (path: string, body?: unknown): Call => ({ method: 'PUT', path, body });
const post = (path: string, body?: unknown): Call => ({ method: 'POST', path, body });
const patch = (path: string, body?: unknown): Call => ({ method: 'PATCH', path, body });
const remove = (path: string): Call => ({ method: 'DELETE', path });

export const CALLS: readonly Call[] = [
  get('/'),
  get('/health', 'healthy'),
  get('/connectors'),
  get('/connector-plugins'),
  get('/connector-plugins?connectorsOnly=false'),
  get('/connector-plugins/demo.DemoSource/config'),
  get('/connector-plugins/Nothing/config'),
  put('/connector-plugins/demo.DemoSource/config/validate', {
    'connector.class': 'demo.DemoSource',
    'tasks.max': 'many',
  }),
  put('/connector-plugins/DemoSource/config/validate', { ...source, name: 's', password: 'secret' }),
  put('/connector-plugins/demo.DemoSink/config/validate', { 'connector.class': 'demo.DemoSink', name: 'k' }),
  put('/connector-plugins/Nothing/config/validate', { 'connector.class': 'Nothing' }),
  put('/connector-plugins/demo.DemoSource/config/validate', { 'connector.class': 'demo.DemoSink' }),
  // Creating.
  post('/connectors', { name: 's', config: source }),
  get('/connectors/s/status', '"id":1,"state":"RUNNING"'),
  post('/connectors', { name: 's', config: source }),
  post('/connectors', { name: 'bad', config: { 'connector.class': 'demo.DemoSource', 'tasks.max': '0' } }),
  post('/connectors', { name: 'bad', config: { ...source, name: 'other' } }),
  post('/connectors', { name: 'bad', config: { topic: 'x' } }),
  post('/connectors', { name: 'bad', config: { 'connector.class': 'Nothing' } }),
  post('/connectors', { name: 'bad' }),
  post('/connectors', 'no json'),
  post('/connectors', { name: 'p', initial_state: 'PAUSED', config: { ...source, 'tasks.max': '1' } }),
  get('/connectors/p/status', '"id":0,"state":"PAUSED"'),
  post('/connectors', { name: 'q', initial_state: 'WHATEVER', config: source }),
  remove('/connectors/p'),
  // Reading.
  get('/connectors'),
  get('/connectors?expand=status'),
  get('/connectors?expand=info'),
  get('/connectors?expand=info&expand=status'),
  get('/connectors/s'),
  get('/connectors/s/config'),
  get('/connectors/s/tasks'),
  get('/connectors/s/tasks/0/status'),
  get('/connectors/s/topics', 'lines'),
  get('/connectors/s/offsets', '"at":3},"partition":{"part":"1"}|"part":"1"},"offset":{"at":3}'),
  get('/connectors/none'),
  get('/connectors/none/config'),
  get('/connectors/none/status'),
  get('/connectors/none/tasks'),
  get('/connectors/none/tasks/0/status'),
  get('/connectors/s/tasks/9/status'),
  get('/connectors/none/topics'),
  get('/connectors/none/offsets'),
  // Changing.
  put('/connectors/s/config', { ...source, 'tasks.max': '1' }),
  get('/connectors/s', '"tasks":[{"connector":"s","task":0}]'),
  patch('/connectors/s/config', { limit: '4', 'errors.tolerance': 'all' }),
  patch('/connectors/s/config', { 'errors.tolerance': null }),
  patch('/connectors/none/config', { limit: '4' }),
  put('/connectors/s/config', { ...source, 'tasks.max': 'x' }),
  put('/connectors/made/config', { ...source, 'tasks.max': '1' }),
  remove('/connectors/made'),
  remove('/connectors/none'),
  put('/connectors/s/pause'),
  get('/connectors/s/status', '"id":0,"state":"PAUSED"'),
  put('/connectors/s/resume'),
  get('/connectors/s/status', '"id":0,"state":"RUNNING"'),
  put('/connectors/none/pause'),
  put('/connectors/none/resume'),
  put('/connectors/none/stop'),
  // Restarting.
  post('/connectors/s/restart'),
  post('/connectors/s/restart?includeTasks=true'),
  {
    ...post('/connectors/s/restart?includeTasks=true&onlyFailed=true'),
    // Until the restart before it has ended, the task is RESTARTING.
    after: get('/connectors/s/status', '"id":0,"state":"RUNNING"'),
  },
  post('/connectors/none/restart'),
  post('/connectors/s/tasks/0/restart'),
  post('/connectors/s/tasks/9/restart'),
  post('/connectors/none/tasks/0/restart'),
  put('/connectors/s/topics/reset'),
  put('/connectors/none/topics/reset'),
  // A task that fails.
  put('/connectors/f/config', { ...source, 'tasks.max': '1', fail: 'true' }),
  get('/connectors/f/status', '"id":0,"state":"FAILED"'),
  remove('/connectors/f'),
  // Offsets.
  get('/connectors/s/status', '"id":0,"state":"RUNNING"'),
  patch('/connectors/s/offsets', { offsets: [{ partition: { part: '0' }, offset: { at: 1 } }] }),
  remove('/connectors/s/offsets'),
  put('/connectors/s/stop'),
  get('/connectors/s/status', '"state":"STOPPED"'),
  get('/connectors/s', '"tasks":[]'),
  patch('/connectors/s/offsets', { offsets: [{ partition: { part: '0' }, offset: { at: 1 } }] }),
  patch('/connectors/s/offsets', {}),
  patch('/connectors/s/offsets', { offsets: [] }),
  patch('/connectors/s/offsets', { offsets: [{ offset: { at: 1 } }] }),
  get('/connectors/s/offsets'),
  remove('/connectors/s/offsets'),
  get('/connectors/s/offsets'),
  patch('/connectors/none/offsets', { offsets: [{ partition: { part: '0' }, offset: { at: 1 } }] }),
  remove('/connectors/none/offsets'),
  // A sink and its offsets.
  post('/connectors', { name: 'k', config: { 'connector.class': 'demo.DemoSink', topics: 'lines', target: 't' } }),
  get('/connectors/k/offsets', 'kafka_offset'),
  get('/connectors/k/status', '"id":0,"state":"RUNNING"'),
  put('/connectors/k/stop'),
  get('/connectors/k/status', '"tasks":[]'),
  patch('/connectors/k/offsets', {
    offsets: [{ partition: { kafka_topic: 'lines', kafka_partition: 0 }, offset: { kafka_offset: 2 } }],
  }),
  get('/connectors/k/offsets'),
  patch('/connectors/k/offsets', { offsets: [{ partition: { part: 0 }, offset: { kafka_offset: 2 } }] }),
  remove('/connectors/k/offsets'),
  get('/connectors/k/offsets'),
  // Loggers, and resources that do not exist.
  get('/admin/loggers'),
  get('/admin/loggers/root'),
  get('/admin/loggers/none'),
  put('/admin/loggers/root', { level: 'WARN' }),
  put('/admin/loggers/root', { level: 'LOUD' }),
  put('/admin/loggers/root', {}),
  put('/admin/loggers/root?scope=cluster', { level: 'INFO' }),
  get('/nothing'),
  post('/connectors/s'),
  remove('/connectors/s'),
  remove('/connectors/k'),
  get('/connectors/s/status'),
];

const TIMEOUT_MS = 30_000;

/** Returns the responses in call order. */
export async function walk(base: string, calls: readonly Call[] = CALLS): Promise<readonly RestResponse[]> {
  const responses: RestResponse[] = [];
  for (const call of calls) {
    if (call.after !== undefined) await request(base, call.after);
    responses.push(await request(base, call));
  }
  return responses;
}

async function request(base: string, { method, path: where, body, until }: Call): Promise<RestResponse> {
  const deadline = performance.now() + TIMEOUT_MS;
  for (;;) {
    const response = await fetch(`${base}${where}`, {
      method,
      headers: { accept: 'application/json', 'content-type': 'application/json' },
      ...(body === undefined ? {} : { body: typeof body === 'string' ? body : JSON.stringify(body) }),
    });
    const text = await response.text();
    // Kafka is busy for a moment after each change of a connector.
    const isBusy = response.status === 409 && text.includes('rebalance');
    const exists = until === undefined || until.split('|').some((part) => text.includes(part));
    if ((!isBusy && exists) || performance.now() > deadline)
      return { status: response.status, body: tryParseJson(text) };
    await sleep(100);
  }
}

function tryParseJson(text: string): unknown {
  try {
    return text === '' ? null : JSON.parse(text);
  } catch {
    return text;
  }
}

export const kafkaResponses = (): readonly RestResponse[] =>
  JSON.parse(readFileSync(path.join(__dirname, 'kafka-responses.json'), 'utf8')) as readonly RestResponse[];
