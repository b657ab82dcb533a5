/** Push subscriptions and registered services. The spec is the complete definition, which the cluster compares. */
import type {
  NewPushSubscription,
  NewService,
  PushSubscriptionDescription,
  PushTarget,
  ServiceDescription,
} from '@barnabas/client';
import type { Field, ObjectField } from './fields.js';
import { plan } from './plan.js';
import type { Plan, Texts } from './plan.js';

const text = (doc: string): Field => ({ type: 'text', doc });

const targetField = (doc: string, url: string): ObjectField => ({
  type: 'object',
  doc,
  fields: {
    url: text(url),
    timeoutMs: { type: 'whole', min: 1, max: 86_400_000, doc: 'Time limit of one delivery, in ms. Default: 30000.' },
    maxConcurrency: { type: 'whole', min: 1, max: 5_000, doc: 'Concurrent deliveries per gateway. Default: 256.' },
  },
  required: ['url'],
});

const signingSecret: ObjectField = {
  type: 'object',
  doc: 'Source of the secret that signs deliveries: whsec_ and 24 to 64 bytes in base64. If omitted, the current secret is kept, or one is generated and never shown.',
  fields: {
    secretKeyRef: {
      type: 'object',
      doc: 'Reads it from a Secret in the same namespace.',
      fields: { name: text('Name of the Secret.'), key: text('Key in the Secret. Default: signingSecret.') },
      required: ['name'],
    },
    file: { ...text('Reads it from the first line of this file, relative to the document.'), inFilesOnly: true },
    env: { ...text('Reads it from this environment variable.'), inFilesOnly: true },
  },
  fieldCount: { names: ['secretKeyRef', 'file', 'env'], min: 1, max: 1 },
};

export const subscriptionFields: ObjectField = {
  type: 'object',
  doc: 'Complete definition of the subscription. Its share group has the same name.',
  fields: {
    topic: text('Topic to deliver. Default: the name.'),
    target: targetField(
      'Receiver of the records. Gateways must be allowed to call it.',
      'An http:// or https:// URL, or grpc://HOST:PORT/package.Service/Method (grpcs:// with TLS).',
    ),
    signingSecret,
  },
  required: ['target'],
};

export const serviceFields: ObjectField = {
  type: 'object',
  doc: "Complete registration of the service. Its name is the service's full name, such as shop.v1.Orders.",
  fields: {
    files: {
      type: 'list',
      maxItems: 500,
      doc: "The file that defines the service, followed by all that it imports, except Google's well-known types.",
      items: {
        type: 'object',
        doc: 'A .proto file.',
        fields: {
          path: text('Path by which other files import it.'),
          text: { type: 'text', maxLength: 1_000_000, doc: 'Text of the file.' },
        },
        required: ['path', 'text'],
      },
    },
    file: { ...text('Path of the file that defines the service, relative to the document.'), inFilesOnly: true },
    protoPaths: {
      type: 'list',
      maxItems: 100,
      doc: "Directories in which the imports of `file` are looked up. Default: the file's directory and its parents.",
      items: text('A directory, relative to the document.'),
      inFilesOnly: true,
    },
    topic: text("Topic that stores the calls. Default: the service's name."),
    partitions: { type: 'whole', min: 1, max: 1_000_000, doc: 'Partitions of the topic, if it must be created.' },
    target: targetField(
      'Server that receives the calls. If omitted, they wait for queue workers.',
      'grpc://HOST:PORT, or grpcs://HOST:PORT with TLS.',
    ),
    keyField: text('Request field whose value is the key, such as customer.id. Default: no key.'),
    methods: {
      type: 'list',
      maxItems: 1_000,
      doc: 'Settings of individual methods.',
      items: {
        type: 'object',
        doc: 'Settings of one method.',
        fields: {
          name: text('Name of the method.'),
          keyField: text("Takes precedence over the service's keyField."),
          outlivesCaller: { type: 'boolean', doc: "Whether a call is still delivered after its caller's deadline." },
        },
        required: ['name'],
      },
    },
    signingSecret,
  },
  fieldCount: { names: ['files', 'file'], min: 1, max: 1 },
};

/** A spec whose references have been resolved. */
type Resolved<T> = Omit<T, 'name'> & { readonly signingSecret?: string };
export type SubscriptionSpec = Resolved<NewPushSubscription>;
export type ServiceSpec = Resolved<NewService>;

export interface CallState<T> {
  readonly current: T | undefined;
  /** Whether the cluster would store something else. Only it can compare secrets and .proto files. */
  readonly changed: boolean;
}

export function subscriptionRequest(name: string, { topic, target, signingSecret }: SubscriptionSpec) {
  return { subscription: { name, topic, target }, signingSecret };
}

export function serviceRequest(name: string, spec: ServiceSpec) {
  const { files, topic, partitions, target, keyField, methods, signingSecret } = spec;
  return { service: { name, files, topic, partitions, target, keyField, methods }, signingSecret };
}

export function planSubscription(
  name: string,
  spec: SubscriptionSpec,
  { current, changed }: CallState<PushSubscriptionDescription>,
): Plan {
  if (!changed) return plan(true);
  const wanted = { topic: spec.topic ?? name, target: spec.target };
  const change = changeOf(wanted, current, 'signing secret or owner');
  const steps = [{ do: 'putSubscription', ...subscriptionRequest(name, spec), change } as const];
  return plan(current !== undefined, { steps, notes: secretNotes(spec, current) });
}

export function planService(
  name: string,
  spec: ServiceSpec,
  { current, changed }: CallState<ServiceDescription>,
): Plan {
  if (!changed) return plan(true);
  const wanted = { topic: spec.topic ?? name, target: spec.target };
  const change = changeOf(wanted, current, '.proto files, methods, topics, signing secret or owner');
  const steps = [{ do: 'registerService', ...serviceRequest(name, spec), change } as const];
  return plan(current !== undefined, { steps, notes: secretNotes(spec, current) });
}

interface Route {
  readonly topic: string;
  readonly target: PushTarget | undefined;
}

function changeOf(wanted: Route, current: Route | undefined, invisible: string): string {
  if (current === undefined) return `topic ${wanted.topic}, target ${shown(wanted.target?.url ?? 'none')}`;
  const settingsOf = ({ topic, target }: Route): Texts => ({
    topic,
    target: target?.url ?? 'none',
    timeoutMs: String(target?.timeoutMs ?? 30_000),
    maxConcurrency: String(target?.maxConcurrency ?? 256),
  });
  const before = settingsOf(current);
  const changes = Object.entries(settingsOf(wanted))
    .filter(([key, value]) => before[key] !== value)
    .map(([key, value]) => `${key} ${shown(before[key] ?? '')} → ${shown(value)}`);
  return changes.join(', ') || `changed ${invisible}`;
}

/** The path and query of a webhook often hold a token. */
const shown = (value: string): string => value.replace(/^(https?:\/\/[^/?]+)[/?].+/i, '$1/…');

function secretNotes({ target, signingSecret }: SubscriptionSpec | ServiceSpec, current: Route | undefined): string[] {
  const isGenerated = target !== undefined && signingSecret === undefined && current?.target === undefined;
  return isGenerated
    ? ['its signing secret is generated and not shown; set spec.signingSecret to verify deliveries']
    : [];
}

/** A service's subscription is deleted only with its service. */
export function planSubscriptionRemoval(name: string, current: PushSubscriptionDescription | undefined): Plan {
  if (current === undefined || current.service !== '') return plan(false);
  return plan(true, { steps: [{ do: 'deleteSubscription', name, change: 'deleted; its topic and group are kept' }] });
}

export function planServiceRemoval(name: string, current: ServiceDescription | undefined): Plan {
  if (current === undefined) return plan(false);
  return plan(true, { steps: [{ do: 'unregisterService', name, change: 'unregistered; its topics are kept' }] });
}
