/** One Helm release of the chart, operated with the commands of k8s/README.md. */
import { waitFor } from '../../../support/until.js';
import type { Namespace } from './namespace.js';

export interface Version {
  /** The chart's directory. */
  readonly chart: string;
  /** REPOSITORY:TAG */
  readonly image: string;
}

/** Chart values by their path, as for `--set-json`. */
export type Values = Readonly<Record<string, unknown>>;

const WAIT = ['--wait', '--timeout', '15m'];
export const POLLING = { intervalMs: 3_000, retryErrors: true };

export class Release {
  constructor(
    readonly namespace: Namespace,
    readonly name: string,
    readonly version: Version,
  ) {}

  host(role: string): string {
    return `${this.name}-${role}.${this.namespace.name}.svc.cluster.local`;
  }

  async install(values: Values = {}): Promise<void> {
    const file = 'test/integration/k8s/cluster/values.yaml';
    await this.namespace.helm('install', ...this.#arguments(values), '--values', file);
    await this.waitUntilHealthy();
  }

  async upgrade(values: Values = {}): Promise<void> {
    await this.namespace.helm('upgrade', ...this.#arguments(values), '--reset-then-reuse-values');
    await this.waitForRollout();
  }

  async revision(): Promise<number> {
    return (JSON.parse(await this.namespace.helm('status', this.name, '-o', 'json')) as { version: number }).version;
  }

  async rollback(revision: number): Promise<void> {
    await this.namespace.helm('rollback', this.name, String(revision), ...WAIT);
    await this.waitForRollout();
  }

  /** The label selector for some roles, given as a comma-separated list. */
  selector(roles = 'controller,broker,gateway,connect'): string {
    return `app.kubernetes.io/instance=${this.name},app.kubernetes.io/component in (${roles})`;
  }

  pods(roles?: string): Promise<readonly string[]> {
    return this.namespace.names('pods', this.selector(roles));
  }

  async podsOn(node: string, roles?: string): Promise<readonly string[]> {
    const filters = ['-l', this.selector(roles), '--field-selector', `spec.nodeName=${node}`];
    const names = await this.namespace.kubectl('get', 'pods', ...filters, '-o', 'jsonpath={.items[*].metadata.name}');
    return names.split(' ').filter(Boolean);
  }

  async pod(role: string): Promise<string> {
    const [pod] = await this.pods(role);
    if (pod === undefined) throw new Error(`Release ${this.name} has no ${role} pod`);
    return pod;
  }

  /** One field of every pod that has it. */
  async podFields(jsonPath: string, roles?: string): Promise<readonly string[]> {
    const format = `jsonpath={.items[*]${jsonPath}}`;
    return (await this.namespace.kubectl('get', 'pods', '-l', this.selector(roles), '-o', format))
      .split(' ')
      .filter(Boolean);
  }

  /** Runs the command line in a gateway pod. The arguments are separated by spaces. */
  cli(command: string, input = ''): Promise<string> {
    return this.namespace.pipe(
      input,
      'exec',
      '-i',
      `deploy/${this.name}-gateway`,
      '--',
      'barnabas',
      ...command.split(' '),
    );
  }

  async json<T>(command: string): Promise<T> {
    return JSON.parse(await this.cli(`${command} --json`)) as T;
  }

  /** Waits until all pods are current and ready, and those that they replace are gone. */
  async waitForRollout(): Promise<void> {
    await this.namespace.kubectl(
      'rollout',
      'status',
      'statefulsets,deployments',
      '-l',
      this.selector(),
      '--timeout=15m',
    );
    const isDone = async () => (await this.podFields('.metadata.deletionTimestamp')).length === 0;
    await waitFor('terminating pods to exit', isDone, POLLING);
  }

  async waitUntilHealthy(): Promise<void> {
    await this.waitForRollout();
    await waitFor('a healthy cluster', () => this.cli('cluster health').then(() => true), POLLING);
  }

  #arguments(values: Values): readonly string[] {
    const [repository, tag] = this.version.image.split(/:(?=[^:]*$)/);
    const all = Object.entries({ 'image.repository': repository, 'image.tag': tag, ...values });
    const settings = all.flatMap(([key, value]) => ['--set-json', `${key}=${JSON.stringify(value)}`]);
    return [this.name, this.version.chart, ...settings, ...WAIT];
  }
}
