/** Compares our responses with those of Apache Kafka Connect. Every known difference is listed with its reason. */
import { CALLS, kafkaResponses, walk } from './rest-calls.js';
import type { RestResponse } from './rest-calls.js';

const BAD_REQUEST = 'Kafka responds to an invalid request with 500, and names its own classes';
const WHILE_IT_RUNS = 'offsets can be changed while a connector runs';
const DIFFERENT_OFFSETS = 'what was read before is not the same';

const DIFFERENCES: Readonly<Record<string, string>> = {
  'GET /connector-plugins?connectorsOnly=false': 'Avro and Protocol Buffers converters are also installed',
  'GET /connector-plugins/demo.DemoSource/config': 'Kafka has keys for versions of plugins',
  'PUT /connector-plugins/Nothing/config/validate': BAD_REQUEST,
  'PUT /connector-plugins/demo.DemoSource/config/validate': 'Kafka reports a non-numeric value twice',
  'POST /connectors {"name":"bad","config":{"connector.class":"Nothing"}}': BAD_REQUEST,
  'POST /connectors {"name":"bad"}': BAD_REQUEST,
  'POST /connectors "no json"': BAD_REQUEST,
  'POST /connectors {"name":"q","initial_state":"WHATEVER"}': BAD_REQUEST,
  'GET /connectors/p/status': 'Kafka creates no tasks for a connector that starts paused',
  'GET /connectors/s/tasks': 'Kafka’s tasks have a task.class',
  'PUT /connectors/s/config {"tasks.max":"x"}': 'Kafka reports a non-numeric value twice',
  'GET /connectors/f/status': 'a connector that runs no task is not RUNNING, and its status has more fields',
  'PATCH /connectors/s/offsets {"offsets":[{"partition":{"part":"0"},"offset":{"at":1}}]}': WHILE_IT_RUNS,
  'DELETE /connectors/s/offsets': WHILE_IT_RUNS,
  'GET /connectors/s/status': 'Kafka still names tasks that have stopped',
  'PATCH /connectors/s/offsets {"offsets":[{"offset":{"at":1}}]}': 'Kafka takes an offset without a partition',
  'GET /connectors/s/offsets': DIFFERENT_OFFSETS,
  'GET /connectors/k/offsets': DIFFERENT_OFFSETS,
};

/** The key of a call in DIFFERENCES, including the distinguishing part of its body. */
function nameOf({ method, path, body }: (typeof CALLS)[number]): string {
  const known = Object.keys(DIFFERENCES).filter((name) => name.startsWith(`${method} ${path}`));
  const text = JSON.stringify(body) ?? '';
  const inner = (name: string) => name.slice(`${method} ${path}`.length + 2, -1);
  return (
    known.find((name) => name === `${method} ${path}` || text.includes(inner(name))) ?? `${method} ${path} ${text}`
  );
}

/** Masks values that always differ: ids, versions and documentation texts. */
const OWN =
  /^(?:documentation|recommended_values|dependents|commit|worker_id|kafka_cluster_id|importance|width|display_name|order_in_group|groups|version)$/;

/** Compares only the errors of a validated configuration, because Kafka has more keys. */
const faultsIn = (configs: readonly { readonly value: { readonly errors: readonly string[] } }[]) =>
  configs.map(({ value }) => value).filter(({ errors }) => errors.length > 0);

function comparable({ status, body }: RestResponse): string {
  return JSON.stringify([status, body], (name, value: unknown) => {
    if (name === 'configs') return faultsIn(value as Parameters<typeof faultsIn>[0]);
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const members = Object.entries(value).filter(([member]) => !OWN.test(member));
    return Object.fromEntries(members.sort(([left], [right]) => (left < right ? -1 : 1)));
  });
}

/** The calls whose responses differ from Kafka Connect's without a listed reason. */
export async function unexplainedDifferences(url: string): Promise<readonly string[]> {
  const kafka = kafkaResponses();
  const actual = await walk(url);
  const different = CALLS.filter((_, index) => {
    const [own, theirs] = [actual[index], kafka[index]];
    return own === undefined || theirs === undefined || comparable(own) !== comparable(theirs);
  });
  return different.map(nameOf).filter((name) => DIFFERENCES[name] === undefined);
}
