/** Runs a program of in-pod/ in the image under test, as an application would run beside the release. */
import fs from 'node:fs';
import path from 'node:path';
import type { Namespace } from './namespace.js';

export interface ClientPod {
  /** The name of the program, and of its pod and service account. */
  readonly name: string;
  readonly image: string;
  readonly env: Readonly<Record<string, string>>;
  /** Additional volume sources. Each is mounted at /etc/NAME. */
  readonly volumes?: Readonly<Record<string, object>>;
}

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
