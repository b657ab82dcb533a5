/** Reads containers from the Dockerfile, from the `docker run` commands of the manual, and from compose.yaml. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parseArgs } from 'node:util';
import { parse } from 'yaml';
import { repository } from '../../support/node-process.js';

export interface ContainerDefinition {
  /** The name that other containers resolve. */
  readonly name: string;
  readonly hostname: string;
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** As `127.0.0.1:HOST_PORT:CONTAINER_PORT`. */
  readonly ports: readonly string[];
  /** The volume that is mounted at the data directory. */
  readonly volume: string | undefined;
  readonly healthCheck?: readonly string[];
}

interface Service {
  readonly hostname: string;
  readonly command?: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  readonly ports: readonly string[];
  readonly volumes?: readonly string[];
  readonly healthcheck: { readonly test: readonly string[] };
}

export const DATA_DIRECTORY = '/var/lib/barnabas';
/** Docker's default host name is the container's id, which nothing else resolves. */
const CONTAINER_ID = '3f9c0a1b7d2e';

const read = (file: string): string => readFileSync(path.join(repository, file), 'utf8');
const variablesOf = (assignments: readonly string[]): Record<string, string> =>
  Object.fromEntries(
    assignments.map((assignment) => [
      assignment.slice(0, assignment.indexOf('=')),
      assignment.slice(assignment.indexOf('=') + 1),
    ]),
  );

function image(): Pick<ContainerDefinition, 'command' | 'environment'> {
  const lastStage =
    read('k8s/Dockerfile')
      .split(/^FROM /m)
      .at(-1) ?? '';
  return {
    command: JSON.parse(/^CMD (.*)$/m.exec(lastStage)?.[1] ?? '') as string[],
    environment: variablesOf([...lastStage.matchAll(/^ENV (.*)$/gm)].flatMap(([, line = '']) => line.split(' '))),
  };
}

function volumeOf([mount]: readonly string[] = []): string | undefined {
  assert.ok(mount?.endsWith(`:${DATA_DIRECTORY}`) ?? true, `${mount} is not the data directory`);
  return mount?.split(':')[0];
}

export function documentedRuns(): ContainerDefinition[] {
  const commands = read('docs/containers.md')
    .replaceAll('\\\n', '')
    .matchAll(/^docker run (.*)$/gm);
  return [...commands].map(([, line = '']) => {
    const [one, many] = [{ type: 'string' }, { type: 'string', multiple: true }] as const;
    const { values, positionals } = parseArgs({
      args: line.split(/ +/),
      allowPositionals: true,
      options: {
        d: { type: 'boolean' },
        name: one,
        hostname: one,
        network: one,
        'stop-timeout': one,
        v: many,
        p: many,
        e: many,
      },
    });
    return {
      name: values.name ?? CONTAINER_ID,
      hostname: values.hostname ?? CONTAINER_ID,
      command: positionals.length > 1 ? positionals.slice(1) : image().command,
      environment: { ...image().environment, ...variablesOf(values.e ?? []) },
      ports: values.p ?? [],
      volume: volumeOf(values.v),
    };
  });
}

export function composeServices(): ContainerDefinition[] {
  const { services } = parse(read('compose.yaml'), { merge: true }) as { services: Record<string, Service> };
  return Object.entries(services).map(([name, service]) => ({
    name,
    hostname: service.hostname,
    command: service.command ?? image().command,
    environment: { ...image().environment, ...service.environment },
    ports: service.ports,
    volume: volumeOf(service.volumes),
    healthCheck: service.healthcheck.test.slice(1),
  }));
}
