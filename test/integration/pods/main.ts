/**
 * `npm run suite -- pods`: runs the chart's production example as local processes, with TLS, passwords, ACLs and
 * racks. Bootstraps the cluster, runs `helm test` and a connector, replaces gateways under load, loses a controller's
 * volume, replaces a broker, and removes one.
 * Needs Helm: $HELM, `helm`, or what `node scripts/k8s.mjs` has built.
 */
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { Kafka, logLevel } from 'kafkajs';
import { parseAllDocuments } from 'yaml';
import { repository } from '../../support/node-process.js';
import { reservePorts } from '../../support/ports.js';
import { Pods } from './pods.js';
import type { Manifest, PodSpec } from './pods.js';
import { replaceGateways } from './rolling-gateways.js';

const EXAMPLE = ['--values', 'k8s/examples/production.yaml', '--set', 'gateway.replicas=1'];
const PORTS = 60;

const helm = [process.env['HELM'], 'helm', path.join(repository, '.cache/k8s/helm')].find(
  (candidate) => candidate !== undefined && spawnSync(candidate, ['version']).status === 0,
);

/** Renders the example with additional values. */
function render(...values: readonly string[]): readonly Manifest[] {
  const args = ['template', 'castle', 'k8s/chart', '--namespace', 'barnabas', '--kube-version', '1.31.0', ...EXAMPLE];
  const set = values.flatMap((value) => ['--set', value]);
  const { status, stdout, stderr } = spawnSync(helm ?? '', [...args, ...set], { cwd: repository, encoding: 'utf8' });
  if (status !== 0) throw new Error(stderr);
  return parseAllDocuments(stdout)
    .map((document) => document.toJS() as Manifest | null)
    .filter((manifest) => manifest !== null);
}

/** As in docs/operations.md: in a pod with the certificates of a node. */
const BACKUP = `
echo secret | barnabas users set ann
cat > $HOME/node.yaml <<EOF
listener.security.protocol.map: BACKUP:PLAINTEXT,INTERNAL:SSL,CONTROLLER:SSL
inter.broker.listener.name: INTERNAL
ssl.keystore.location: /etc/barnabas-tls
ssl.truststore.location: /etc/barnabas-tls/ca.crt
EOF
barnabas topics create kept --partitions 3
echo hello | barnabas produce kept
barnabas backup create $HOME/backup --node-config $HOME/node.yaml
grep -q SCRAM $HOME/backup/backup.json
barnabas topics delete kept`;

/** Runs in a pod that knows the workers, like the operator's. */
const CONNECTOR = `
echo hello > $HOME/lines.txt
barnabas topics create lines
barnabas connect create lines --set connector.class=FileSourceConnector --set files=$HOME/lines.txt --set topic=lines
barnabas consume lines --from-beginning --max-messages 1 --timeout-ms 60000 | grep hello
barnabas connect delete lines`;

class Release {
  #manifests: readonly Manifest[] = [];

  constructor(private readonly pods: Pods) {}

  /** Applies new manifests, which take effect at each pod's next start. */
  upgrade(...values: readonly string[]): void {
    this.#manifests = render(...values);
  }

  async start(role: string, ordinals: readonly number[]): Promise<void> {
    const { spec } = this.#find(role);
    if (spec?.template === undefined) throw new Error(`${role} has no pods`);
    const { spec: pod } = spec.template;
    const configMaps = this.#manifests.filter(({ kind }) => kind === 'ConfigMap');
    const byName = new Map(configMaps.map((map) => [map.metadata.name, map]));
    await Promise.all(ordinals.map((ordinal) => this.pods.start(`castle-${role}-${ordinal}`, pod, byName)));
  }

  replicas(role: string): readonly number[] {
    return [...Array(this.#find(role).spec?.replicas ?? 0).keys()];
  }

  /** Runs the pod of a hook. */
  hook(name: string): Promise<string> {
    const { kind, spec } = this.#find(name);
    const pod = kind === 'Pod' ? (spec as unknown as PodSpec) : spec?.template?.spec;
    if (pod === undefined) throw new Error(`${name} has no pod`);
    return this.pods.run(`castle-${name}`, pod);
  }

  /** Runs an operator's commands in a pod like that of `helm test`. */
  shell(commands: string): Promise<string> {
    const [container] = (this.#find('test').spec as unknown as PodSpec).containers;
    const [profile = ''] = container?.command?.[2]?.split('# `helm test`') ?? [];
    return this.pods.run('castle-shell', {
      containers: [{ ...container, command: ['sh', '-ec', `${profile}\n${commands}`] }],
    });
  }

  #find(name: string): Manifest {
    const kinds = ['StatefulSet', 'Deployment', 'Job', 'Pod'];
    const manifest = this.#manifests.find(
      ({ kind, metadata }) => kinds.includes(kind) && metadata.name === `castle-${name}`,
    );
    if (manifest === undefined) throw new Error(`the chart has no ${name}`);
    return manifest;
  }
}

/** In the order of their ids. */
async function brokersByKafka(bootstrap: string, authority: string): Promise<readonly string[]> {
  const sasl = { mechanism: 'plain' as const, username: 'admin', password: 'secret' };
  const admin = new Kafka({ brokers: [bootstrap], ssl: { ca: authority }, sasl, logLevel: logLevel.NOTHING }).admin();
  await admin.connect();
  try {
    const { brokers } = await admin.describeCluster();
    return brokers.toSorted((one, other) => one.nodeId - other.nodeId).map(({ host, port }) => `${host}:${port}`);
  } finally {
    await admin.disconnect();
  }
}

async function play(release: Release, pods: Pods, authority: string): Promise<void> {
  const step = (text: string) => console.log(`${new Date().toISOString().slice(11, 19)} ${text}`);
  const allReady = () => Promise.all(pods.names.map((name) => pods.ready(name)));

  release.upgrade('broker.replicas=4');
  for (const role of ['controller', 'broker', 'gateway', 'connect']) await release.start(role, release.replicas(role));
  await allReady();
  step(`${pods.names.length} pods are ready`);
  const described = await release.hook('test');
  for (const zone of ['zone-0', 'zone-1']) if (!described.includes(zone)) throw new Error(`no broker is in ${zone}`);
  step('helm test passes');

  // The chart's notes start with this command.
  const seen = await pods.exec('castle-gateway-0', 'cluster', 'describe');
  if (!seen.includes('zone-1')) throw new Error(`a command in a gateway's pod shows ${seen}`);
  step("a command in a gateway's pod reaches the cluster, with TLS and a password");

  await release.shell(CONNECTOR);
  step('a connector runs');

  const brokers = await brokersByKafka(pods.addressOf('castle-broker-0', 9092), authority);
  const expected = release.replicas('broker').map((ordinal) => pods.addressOf(`castle-broker-${ordinal}`, 9092));
  if (brokers.join() !== expected.join())
    throw new Error(`a client of Apache Kafka finds brokers at ${brokers.join()}`);
  step('a client of Apache Kafka finds each broker under its own name');

  const start = (ordinal: number) => release.start('gateway', [ordinal]);
  const connected = await replaceGateways({ pods, start, authority });
  step(`gateways were replaced under clients that connect: ${connected} did, and none was refused`);

  await release.shell(BACKUP);
  step('a backup was taken, with users');

  // The first step of an upgrade in k8s/README.md.
  const inGateway = (file: string) => path.join(pods.home('castle-gateway-0'), file);
  const nodeConfig = inGateway('etc/barnabas/barnabas.yaml');
  await pods.exec('castle-gateway-0', 'backup', 'create', inGateway('tmp/backup'), '--node-config', nodeConfig);
  if (!fs.readFileSync(inGateway('tmp/backup/backup.json'), 'utf8').includes('SCRAM')) throw new Error('no users');
  step("a backup was taken in a gateway's pod");

  release.upgrade('broker.replicas=4', 'controller.founders=0');
  await pods.stop('castle-controller-1');
  pods.loseVolume('castle-controller-1');
  await release.start('controller', [1]);
  await pods.ready('castle-controller-1');
  step('a controller whose volume was lost is back');

  await pods.stop('castle-broker-0');
  pods.loseVolume('castle-broker-0');
  await release.start('broker', [0]);
  await pods.ready('castle-broker-0');
  step('a broker whose volume was lost is back, with its replicas in sync');

  release.upgrade('broker.replicas=3', 'broker.shrinkFrom=4', 'controller.founders=0');
  await release.hook('broker-empty');
  await pods.stop('castle-broker-3');
  await release.hook('broker-forget');
  step('a broker was emptied, stopped and forgotten');
  await release.hook('test');
  step('helm test passes');
}

async function main(): Promise<void> {
  if (helm === undefined) {
    console.log('skipped: Helm is not installed, which "node scripts/k8s.mjs" builds where Go is installed');
    return;
  }
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'barnabas-pods-'));
  const authority = makeAuthority({ commonName: 'nodes', days: 1 });
  const { key, certificate } = makeCertificate({ commonName: 'node', hosts: ['127.0.0.1'], days: 1 }, authority);
  const machines = createServer((request, response) => {
    const ordinal = Number(/\d+$/.exec(request.url ?? '')?.[0]);
    const labels = { 'topology.kubernetes.io/zone': `zone-${ordinal % 2}` };
    response.end(JSON.stringify({ metadata: { labels } }));
  });
  await new Promise<void>((resolve) => machines.listen(0, '127.0.0.1', resolve));
  const pods = new Pods({
    directory,
    ports: await reservePorts(PORTS),
    secrets: {
      tls: { 'tls.key': key, 'tls.crt': certificate, 'ca.crt': authority.certificate },
      'barnabas-users': { users: 'admin:secret' },
    },
    api: `http://127.0.0.1:${(machines.address() as AddressInfo).port}`,
  });
  for (const signal of ['SIGINT', 'SIGTERM'] as const)
    process.once(signal, () => void pods.close().then(() => process.exit(1)));
  try {
    await play(new Release(pods), pods, authority.certificate);
    await pods.close();
    fs.rmSync(directory, { recursive: true });
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    console.error(`the pod logs are in ${directory}`);
    process.exitCode = 1;
    await pods.close();
  } finally {
    machines.close();
  }
}

void main();
