/**
 * `npm run suite -- typed-values`: generated schemas and values, written by each library and by confluent-kafka-python,
 * and read by each, with one node's registry. Needs Go and Python 3 with venv, and installs their packages.
 *
 * A party gets a list of records. To write, it fills in their bytes. To read, it compares each with its own spelling
 * of the value. It reports failures in their `error`. Every value is valid, so a rejected write is a failure too.
 */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { isDeepStrictEqual, parseArgs, promisify } from 'node:util';
import { BarnabasClient } from '@barnabas/client';
import { Server } from '../../support/server.js';
import { endWith, positive, withDataDirectory } from '../../support/suite-helpers.js';
import { Generator, PARTIES, topicOf, VARIANTS } from './cases.js';
import type { Case, Party, Written } from './cases.js';
import { typescriptParty } from './party.js';
import { buildPrograms } from './programs.js';
import { protobufCase } from './protobuf-cases.js';
import { recordCase } from './record-cases.js';

const HELP = `npm run suite -- typed-values [options]

  --seed S      the seed of the schemas and values (default 1)
  --rounds N    cases for each format and variant (default 4)`;

const FORMATS = ['AVRO', 'JSON', 'PROTOBUF'] as const;

type Call = (party: Party, action: 'write' | 'read', records: readonly Written[]) => Promise<readonly Written[]>;

function generate(generator: Generator, rounds: number): readonly Case[] {
  return Array.from({ length: rounds }, (_, round) =>
    FORMATS.flatMap((format) =>
      VARIANTS.map((variant) => ({
        name: `${format.toLowerCase()}-${variant}-${round}`,
        format,
        variant,
        isShared: round % 2 === 1,
        ...(format === 'PROTOBUF' ? protobufCase(generator, variant) : recordCase(generator, format, variant)),
      })),
    ),
  ).flat();
}

/** Returns the first failure of each case, writer and reader. */
async function exchange(cases: readonly Case[], call: Call): Promise<readonly string[]> {
  const failures = new Map<string, string>();
  const fail = (record: Written, who: string, error: string): void => {
    const key = `${cases[record.case]?.name}, ${who}`;
    if (!failures.has(key)) failures.set(key, `${key}, sample ${record.sample}: ${error}`);
  };
  const blanks = cases.flatMap(({ samples }, index) =>
    samples.map((_, sample) => ({ case: index, sample, hex: '', error: '' })),
  );
  const written: (Written & { readonly writer: Party })[] = [];
  for (const writer of PARTIES) {
    for (const record of await call(writer, 'write', blanks)) {
      if (record.error === '') written.push({ ...record, writer });
      else fail(record, `written by ${writer}`, record.error);
    }
  }
  // The injected bug: a record in the place of another, which every reader must report.
  const differs = (own?: Case) =>
    !isDeepStrictEqual(own?.samples[0]?.read.typescript, own?.samples[1]?.read.typescript);
  const swapped = written
    .filter((record) => record.sample === 0 && differs(cases[record.case]))
    .map((record) => ({ ...record, sample: 1 }));
  for (const reader of PARTIES) {
    const results = await call(reader, 'read', [...written, ...swapped]);
    for (const [index, record] of [...written, ...swapped].entries()) {
      const error = results[index]?.error ?? 'no result';
      if ((error === '') !== index < written.length)
        fail(record, `${record.writer} to ${reader}`, error || 'a swapped record was accepted');
    }
    const unchanged = results.slice(0, written.length).filter(({ error }) => error === '').length;
    console.log(`${reader} read ${unchanged} of ${blanks.length * PARTIES.length} records unchanged`);
  }
  return [...failures.values()];
}

/** All parties must register under the subjects that Confluent's strategies give. */
async function missingSubjects(client: BarnabasClient, cases: readonly Case[]): Promise<readonly string[]> {
  const subjects = new Set((await client.admin().schemas().list()).map(({ subject }) => subject));
  return cases
    .flatMap((own) =>
      PARTIES.flatMap((party) =>
        own.writerTypes.map(({ name }) => `${topicOf(own, party)}-${own.variant === 'events' ? name : 'value'}`),
      ),
    )
    .flatMap((subject) => (subjects.has(subject) ? [] : [`subject ${subject} was not registered`]));
}

async function run(directory: string, seed: number, rounds: number): Promise<number> {
  const generator = new Generator(seed);
  const cases = generate(generator, rounds);
  const programs = await buildPrograms(directory, generator, cases);
  const server = await Server.start({ dataDir: path.join(directory, 'data') });
  const client = new BarnabasClient({ bootstrap: server.bootstrap });
  const env = {
    ...process.env,
    BARNABAS_BOOTSTRAP: String(server.bootstrap),
    REGISTRY_URL: `http://${server.ready.http ?? ''}`,
  };
  const call: Call = async (party, action, records) => {
    if (party === 'typescript') return await typescriptParty(client, cases, action, records);
    const [program, ...args] = programs[party];
    const running = promisify(execFile)(program, [...args, action], { env, maxBuffer: 1 << 28 });
    running.child.stdin?.on('error', console.error).end(JSON.stringify(records));
    return JSON.parse((await running).stdout) as Written[];
  };
  try {
    const failures = [...(await exchange(cases, call)), ...(await missingSubjects(client, cases))];
    for (const failure of failures) console.error(failure);
    console.log(`${cases.length} cases, ${failures.length} failures`);
    if (failures.length === 0) return 0;
    console.error(
      `The programs are in ${directory}. Replay with: npm run suite -- typed-values --seed ${seed} --rounds ${rounds}`,
    );
    return 1;
  } finally {
    await client.close(1_000);
    await server.stop();
  }
}

endWith(async () => {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string', default: '1' },
      rounds: { type: 'string', default: '4' },
      help: { type: 'boolean' },
    },
  });
  const [seed, rounds] = [Number(values.seed), positive(values.rounds, 'rounds')];
  if (values.help === true || !Number.isInteger(seed) || !(rounds >= 1)) {
    console.log(HELP);
    return values.help === true ? 0 : 2;
  }
  return await withDataDirectory(undefined, 'typed-values', (directory) => run(directory, seed, rounds));
});
