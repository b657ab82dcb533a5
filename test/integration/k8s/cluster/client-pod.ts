/** Runs a program of in-pod/ in the image under test, as an application would run beside the release. */
import fs from 'node:fs';
import path from 'node:path';
import { waitFor } from '../../../support/until.js';
import type { Namespace } from './namespace.js';

export interface ClientPod {
  /** The name of the program, and of its pod and service account. */
  readonly name: string;
  readonly image: string;
  readonly env: Readonly<Record<string, string>>;
  /** Additional volume sources. Each is mounted at /etc/NAME. */
  readonly volumes?: Readonly<Record<string, object>>;
}

/** On the pod's own loopback address. */
const CONTROL_PORT = '8080';
const REQUEST = `fetch(process.argv[1]).then(async (r) => { console.log(await r.text()); process.exitCode = r.ok ? 0 : 1; })`;

export async function startClientPod(namespace: Namespace, { name, image, env, volumes }: ClientPod): Promise<void> {
  const folder = path.join(__dirname, 'in-pod');
  const files = fs.readdirSync(folder).filter((file) => file.endsWith('.js'));
  const data = Object.fromEntries(files.map((file) => [file, fs.readFileSync(path.join(folder, file), 'utf8')]));
  await namespace.kubectl('delete', 'pod', name, '--ignore-not-found');
  await namespace.apply('ConfigMap', name, { data });
  await namespace.apply('ServiceAccount', name);
  const sources = Object.entries({
    programs: { configMap: { name } },
    trust: { secret: { secretName: 'tls', items: [{ key: 'ca.crt', path: 'ca.crt' }] } },
    ...volumes,
  });
  const container = {
    name,
    image,
    imagePullPolicy: 'IfNotPresent',
    command: ['node', `/etc/programs/${name}.js`],
    env: Object.entries({ NODE_PATH: '/app/node_modules', ...env }).map(([key, value]) => ({ name: key, value })),
    resources: { requests: { cpu: '30m', memory: '128Mi' } },
    volumeMounts: sources.map(([volume]) => ({ name: volume, mountPath: `/etc/${volume}` })),
    securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ['ALL'] } },
  };
  const spec = {
    nodeName: namespace.tools.clientNode,
    restartPolicy: 'Never',
    serviceAccountName: name,
    automountServiceAccountToken: false,
    terminationGracePeriodSeconds: 1,
    securityContext: { runAsNonRoot: true, seccompProfile: { type: 'RuntimeDefault' } },
    containers: [container],
    volumes: sources.map(([volume, source]) => ({ name: volume, ...source })),
  };
  await namespace.apply('Pod', name, { spec });
  await namespace.kubectl('wait', '--for=condition=Ready', `pod/${name}`, '--timeout=5m');
}

/** Starts a program that calls `serveReports`, and waits until it does. */
export async function startReportingPod(namespace: Namespace, pod: ClientPod): Promise<void> {
  await startClientPod(namespace, { ...pod, env: { CONTROL_PORT, ...pod.env } });
  const isRunning = async () => {
    const output = await namespace.kubectl('logs', pod.name);
    if ((await namespace.field(`pod/${pod.name}`, '.status.phase')) !== 'Running')
      throw new Error(`Pod ${pod.name} exited:\n${output}`);
    return /^Running$/m.test(output);
  };
  await waitFor(`pod ${pod.name} to start`, isRunning, { intervalMs: 2_000 });
}

export async function askClientPod<T>(namespace: Namespace, name: string, resource: string): Promise<T> {
  const url = `http://127.0.0.1:${CONTROL_PORT}/${resource}`;
  return JSON.parse(await namespace.kubectl('exec', name, '--', 'node', '-e', REQUEST, url)) as T;
}
