// The hooks around an upgrade or rollback. "empty" drains the brokers that the new revision lacks, and permits the change.
// "forget" unregisters them afterwards. Unless something shrinks, neither contacts Barnabas, so a broken cluster can be
// rolled back.
const { execFileSync } = require('node:child_process');
const { readFileSync } = require('node:fs');
const { request } = require('node:https');
const { json } = require('node:stream/consumers');
const { setTimeout: sleep } = require('node:timers/promises');

const [step, namespace, release, ...counts] = process.argv.slice(1);
const [pods, perPod, controllers] = counts.map(Number);
const DRAINING = 'barnabas.internal/draining';
const PERMIT = 'barnabas.internal/shrink-permit';

const run = (...args) => execFileSync('barnabas', args.map(String), { stdio: 'inherit' });
const query = (...args) => JSON.parse(execFileSync('barnabas', [...args, '--json']));
const registered = () => query('brokers', 'list').map(({ id }) => id);
const fits = (id, podCount, brokersPerPod) => id % 1000 < podCount && Math.floor(id / 1000) < brokersPerPod;
const stays = (id) => fits(id, pods, perPod);
const drainingOf = (set) => JSON.parse(set?.metadata.annotations?.[DRAINING] ?? '[]');

/** Reads a StatefulSet, or sets its annotations. Returns undefined if it does not exist. */
async function statefulSet(role, annotations) {
  const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, ACCOUNT_DIR: account } = process.env;
  const options = {
    host, port,
    path: `/apis/apps/v1/namespaces/${namespace}/statefulsets/${release}-${role}`,
    method: annotations ? 'PATCH' : 'GET',
    ca: readFileSync(`${account}/ca.crt`),
    headers: { authorization: `Bearer ${readFileSync(`${account}/token`, 'utf8')}`, 'content-type': 'application/merge-patch+json' },
    agent: false,
    signal: AbortSignal.timeout(60_000),
  };
  const response = await new Promise((resolve, reject) =>
    request(options, resolve).on('error', reject).end(annotations && JSON.stringify({ metadata: { annotations } })),
  );
  const body = await json(response);
  if (response.statusCode === 404) return undefined;
  if (response.statusCode !== 200) throw new Error(`Cannot access StatefulSet ${release}-${role}: ${body.message}`);
  return body;
}

/** The permit names the generation, so it is valid for one change. */
const permit = (role, set, replicas) => statefulSet(role, { [PERMIT]: `${replicas}@${set.metadata.generation}` });

async function checkControllers() {
  const set = await statefulSet('controller');
  if (set === undefined || set.spec.replicas <= controllers) return;
  const voters = query('quorum', 'describe').voters.filter(({ id }) => id >= controllers && id < set.spec.replicas);
  if (voters.length > 0) {
    const commands = voters.map(({ id }) => `barnabas quorum remove-voter ${id}`).join('; ');
    throw new Error(`Cannot remove controllers that are voters. First run: ${commands}`);
  }
  await permit('controller', set, controllers);
}

async function empty() {
  await checkControllers();
  const set = await statefulSet('broker');
  if (set === undefined) return;
  const { replicas, template } = set.spec;
  const variable = template.spec.containers[0].env.find(({ name }) => name === 'BARNABAS_BARNABAS_BROKERS_PER_MACHINE');
  const perPodNow = Number(variable?.value ?? 1);
  const earlier = drainingOf(set);
  if (replicas <= pods && perPodNow <= perPod && earlier.length === 0) return;
  const ids = registered().filter((id) => fits(id, replicas, perPodNow) || earlier.includes(id));
  const kept = ids.filter((id) => stays(id) && earlier.includes(id));
  const leaving = ids.filter((id) => !stays(id));
  await statefulSet('broker', { [DRAINING]: JSON.stringify([...kept, ...leaving]), [PERMIT]: null });
  if (kept.length > 0) run('brokers', 'decommission', ...kept, '--cancel');
  if (leaving.length > 0) run('brokers', 'decommission', ...leaving);
  await permit('broker', set, pods);
}

async function forget() {
  const leaving = drainingOf(await statefulSet('broker')).filter((id) => !stays(id));
  while (leaving.length > 0) {
    try {
      for (const id of registered().filter((one) => leaving.includes(one))) run('brokers', 'unregister', id);
      break;
    } catch {
      console.error('Retrying, because a broker cannot be unregistered until it has stopped');
      await sleep(5_000);
    }
  }
  await statefulSet('broker', { [DRAINING]: null, [PERMIT]: null });
}

(step === 'empty' ? empty() : forget()).catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
