/**
 * Keeps the .proto files of services in the schema registry. A service's own file is the value schema of its topic and of
 * its dead letter topic. Each import has a subject of its own, which belongs to the service's topic.
 */
import type { ClusterRouter } from '@barnabas/client/internals';
import { importSubject } from '@barnabas/edge/local-server';
import { BarnabasError, v1 } from '@barnabas/protocol';
import type { internal } from '@barnabas/protocol';
import type { CallOptions, ServiceClient } from '@barnabas/rpc';
import { ServiceSchema } from '@barnabas/schemas/services';
import type { SourceFile } from '@barnabas/schemas/services';
import { deadLetterTopicOf } from '../push/owner-rights.js';
import { planService } from './service-plan.js';
import type { ServicePlan } from './service-plan.js';

type Registry = ServiceClient<v1.SchemaServiceDefinition>;

const TIMEOUT_MS = 10_000;

function schemaOf({ text, imports }: SourceFile, topic: string, versions: ReadonlyMap<string, number>): v1.Schema {
  const references = imports.map((name) => ({
    name,
    subject: importSubject(topic, name),
    version: versions.get(name) ?? 0,
  }));
  return v1.Schema.create({ type: v1.SchemaType.PROTOBUF, text, references });
}

const subjectsOf = (file: SourceFile, files: readonly SourceFile[], topic: string): string[] =>
  file === files.at(-1) ? [`${topic}-value`, `${deadLetterTopicOf(topic)}-value`] : [importSubject(topic, file.path)];

/**
 * Returns the id of the last file if all are stored. Of those that are not, it checks the ones whose imports are stored
 * against their subjects. It writes nothing.
 */
export async function findFiles(
  registry: Registry,
  topic: string,
  files: readonly SourceFile[],
): Promise<number | undefined> {
  const versions = new Map<string, number>();
  let id: number | undefined;
  for (const file of files) {
    id = undefined;
    if (!file.imports.every((path) => versions.has(path))) continue;
    const [subject = ''] = subjectsOf(file, files, topic);
    const request = { subject, schema: schemaOf(file, topic, versions) };
    try {
      const { version } = await registry.lookupSchema({ ...request, includeDeleted: false });
      versions.set(file.path, version?.version ?? 0);
      id = version?.id;
    } catch (error) {
      if (!(error instanceof BarnabasError) || error.errorName !== 'RESOURCE_NOT_FOUND') throw error;
      const { problems } = await registry.checkCompatibility(v1.CheckCompatibilityRequest.create(request));
      if (problems.length === 0) continue;
      throw new BarnabasError(
        'INCOMPATIBLE_SCHEMA',
        `${file.path} is incompatible with subject ${subject}: ${problems.join('; ')}. Undo the change, or use another topic.`,
      );
    }
  }
  return id;
}

/** Takes the files in the order of their imports, and returns the id of the last one. */
export async function storeFiles(registry: Registry, topic: string, files: readonly SourceFile[]): Promise<number> {
  const versions = new Map<string, number>();
  let id = 0;
  for (const file of files) {
    const schema = schemaOf(file, topic, versions);
    for (const subject of subjectsOf(file, files, topic)) {
      const { version } = await registry.registerSchema(v1.RegisterSchemaRequest.create({ subject, schema }));
      versions.set(file.path, version?.version ?? 0);
      id = version?.id ?? 0;
    }
  }
  return id;
}

/** Loads the plans of stored services, with the node's own rights. */
export class ServicePlans {
  readonly #plans = new WeakMap<internal.RegisteredServiceValue, Promise<ServicePlan>>();

  constructor(private readonly router: ClusterRouter) {}

  /** Rejects with RESOURCE_NOT_FOUND if the schema has been deleted. A failure is not cached. */
  of(value: internal.RegisteredServiceValue): Promise<ServicePlan> {
    let plan = this.#plans.get(value);
    if (plan === undefined) {
      this.#plans.set(value, (plan = this.#load(value)));
      plan.catch(() => this.#plans.delete(value));
    }
    return plan;
  }

  async #load({ service, schemaId: id }: internal.RegisteredServiceValue): Promise<ServicePlan> {
    const settings = v1.RegisteredService.create(service);
    const { schema } = await this.#call((registry, options) => registry.getSchema({ id, serialized: false }, options));
    const texts = new Map<string, string>();
    const visit = async (references: readonly v1.SchemaReference[] = []): Promise<void> => {
      for (const { name, subject, version } of references) {
        if (texts.has(name)) continue;
        const request = v1.GetSchemaVersionRequest.create({ subject, version, includeDeleted: true });
        const { schema: imported } = await this.#call((registry, options) =>
          registry.getSchemaVersion(request, options),
        );
        texts.set(name, imported?.text ?? '');
        await visit(imported?.references);
      }
    };
    await visit(schema?.references);
    const references = [...texts].map(([name, text]) => ({ name, text }));
    return planService(new ServiceSchema({ text: schema?.text ?? '', references }, settings.name), settings);
  }

  #call<T>(request: (registry: Registry, options: CallOptions) => Promise<T>): Promise<T> {
    return this.router.callAnyNode((node, options) => request(node.client(v1.SchemaServiceDefinition), options), {
      timeoutMs: TIMEOUT_MS,
    });
  }
}
