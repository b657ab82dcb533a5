/** Renders the chart with Helm, and applies the result to a Kubernetes API server. */
import { spawnSync } from 'node:child_process';
import { parseAllDocuments } from 'yaml';
import { repository } from '../../support/node-process.js';
import type { ApiServer } from './api-server.js';

export interface Manifest {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly labels?: object; readonly annotations?: object };
  readonly spec?: {
    readonly template?: {
      readonly metadata?: { readonly annotations?: Readonly<Record<string, string>> };
      readonly spec: {
        readonly volumes?: readonly object[];
        readonly containers?: readonly { readonly command?: readonly string[] }[];
      };
    };
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
  };
}

const helm = process.env['HELM'] ?? 'helm';

interface RenderOptions {
  /** The kubeconfig of a server that the chart may query, as during `helm upgrade`. */
  readonly kubeconfig?: string;
}

export function render(
  namespace: string,
  values: readonly string[],
  { kubeconfig }: RenderOptions = {},
): readonly Manifest[] {
  const given = values.flatMap((value) =>
    value.startsWith('@') ? ['--values', `k8s/examples/${value.slice(1)}`] : ['--set', value],
  );
  const server = kubeconfig === undefined ? [] : ['--dry-run=server', '--is-upgrade', '--kubeconfig', kubeconfig];
  const locationArgs = ['--namespace', namespace, '--kube-version', '1.34.0', ...server];
  const args = ['template', 'barnabas', 'k8s/chart', ...locationArgs, ...given];
  const { status, stdout, stderr } = spawnSync(helm, args, { cwd: repository, encoding: 'utf8' });
  if (status !== 0) throw new Error(stderr);
  const all = parseAllDocuments(stdout).map((document) => document.toJS() as Manifest | null);
  // Kubernetes itself does not know the resource kinds of cert-manager and Prometheus.
  return all
    .filter((item) => item !== null)
    .filter(({ apiVersion }) => /^(v1|\w+\/v\d|[a-z.]+\.k8s\.io\/\w+)$/.test(apiVersion));
}

const annotationsOf = ({ metadata }: Manifest) => (metadata.annotations ?? {}) as Readonly<Record<string, string>>;

export class Cluster {
  readonly #resources = new Map<string, string>();

  constructor(private readonly server: ApiServer) {}

  async namespace(name: string): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    const body = { apiVersion: 'v1', kind: 'Namespace', metadata: { name, labels } };
    const { status, body: response } = await this.server.request('POST', '/api/v1/namespaces', JSON.stringify(body));
    if (status !== 201) throw new Error(`namespace ${name}: ${response.message}`);
  }

  /** Returns the errors for the manifests that the server rejects. */
  async apply(namespace: string, manifests: readonly Manifest[]): Promise<string[]> {
    const rejected: string[] = [];
    for (const manifest of manifests) {
      const { kind, metadata, apiVersion } = manifest;
      const object = `${await this.#urlOf(apiVersion, kind, namespace)}/${metadata.name}`;
      const url = `${object}?fieldManager=helm&force=true`;
      // Helm recreates hooks. A Job's default policy would wait for a garbage collector, which this server lacks.
      if (annotationsOf(manifest)['helm.sh/hook'] !== undefined) {
        await this.server.request('DELETE', `${object}?gracePeriodSeconds=0&propagationPolicy=Background`);
      }
      const { status, body } = await this.server.request(
        'PATCH',
        url,
        JSON.stringify(manifest),
        'application/apply-patch+yaml',
      );
      if (status > 201) rejected.push(`${kind} ${metadata.name}: ${body.message}`);
      rejected.push(...(await this.#admit(namespace, manifest)));
    }
    return rejected;
  }

  /** The pod that the workload's controller would create from its template. */
  async #admit(namespace: string, { kind, metadata, spec }: Manifest): Promise<string[]> {
    if (spec?.template === undefined) return [];
    const claims = (spec.volumeClaimTemplates ?? []).map(({ metadata: { name } }) => ({ name, emptyDir: {} }));
    const { metadata: given, spec: pod } = spec.template;
    const body = {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { ...given, name: `${metadata.name}-0` },
      spec: { ...pod, volumes: [...(pod.volumes ?? []), ...claims] },
    };
    const url = `/api/v1/namespaces/${namespace}/pods?dryRun=All`;
    const { status, body: response } = await this.server.request('POST', url, JSON.stringify(body));
    return status === 201 ? [] : [`pod of ${kind} ${metadata.name}: ${response.message}`];
  }

  async #urlOf(apiVersion: string, kind: string, namespace: string): Promise<string> {
    const root = apiVersion === 'v1' ? '/api/v1' : `/apis/${apiVersion}`;
    if (!this.#resources.has(`${root} ${kind}`)) {
      const { body } = await this.server.request('GET', root);
      for (const resource of body.resources ?? []) {
        if (!resource.name.includes('/')) this.#resources.set(`${root} ${resource.kind}`, resource.name);
      }
    }
    const isClusterScoped = /^(Cluster|ValidatingAdmission)/.test(kind) || kind === 'CustomResourceDefinition';
    return `${root}${isClusterScoped ? '' : `/namespaces/${namespace}`}/${this.#resources.get(`${root} ${kind}`)}`;
  }
}
