/** Measures the cost of security: TLS against plaintext, and ACLs with the audit log against neither. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { makeAuthority, makeCertificate } from '@barnabas/auth';
import { program } from '../support/node-process.js';
import { Subject } from './barnabas.js';
import { median } from './measure.js';
import { atLeast } from './result-table.js';
import type { Bench } from './result-table.js';

const run = promisify(execFile);
const RECORD_BYTES = 1024;
const HOST = '127.0.0.1';
/** How many times the records of a round are read, because a single read is too short to measure. */
const READINGS = 3;

export async function benchSecurity(bench: Bench): Promise<void> {
  console.error('Security, all roles in one process');
  await against(bench, { name: 'TLS', start: withTls, goal: 0.7, pairs: 5 });
  await benchAcls(bench);
}

export async function benchAcls(bench: Bench): Promise<void> {
  // A goal this close to 1 needs many pairs, because two identical servers differ by up to 10 %.
  await against(bench, { name: 'ACLs and the audit log', start: withRules, goal: 0.97, pairs: 12 });
}

function withTls(directory: string): Promise<Subject> {
  const authority = makeAuthority({ commonName: 'Bench', days: 1 });
  const { key, certificate } = makeCertificate({ commonName: 'node', hosts: [HOST], days: 1 }, authority);
  const listener = `SECURE://${HOST}:0`;
  const set = {
    listeners: listener,
    'gateway.listeners': listener,
    'listener.security.protocol.map': 'SECURE:SSL',
    'ssl.keystore.certificate.chain': certificate,
    'ssl.keystore.key': key,
  };
  const security = { 'security.protocol': 'SSL', 'ssl.truststore.certificates': authority.certificate };
  return Subject.start(directory, { name: 'tls', set, security });
}

/** Every caller is ANONYMOUS here, and ACLs grant access to the benchmark's topics. */
async function withRules(directory: string): Promise<Subject> {
  const set = {
    'authorizer.class.name': 'StandardAuthorizer',
    'allow.everyone.if.no.acl.found': 'true',
    'audit.log.enable': 'true',
  };
  const subject = await Subject.start(directory, { name: 'rules', set });
  const rule = ['--principal', 'User:ANONYMOUS', '--operation', 'all', '--topic', 'bench-', '--prefixed'];
  await run(process.execPath, [program, '--bootstrap', subject.server.bootstrap, 'acls', 'add', ...rule]);
  return subject;
}

interface Round {
  readonly written: number;
  readonly read: number;
  /** CPU seconds of the server for each record written. */
  readonly cpu: number;
}

interface Comparison {
  readonly name: string;
  /** Starts the server that has the feature under test. */
  readonly start: (directory: string) => Promise<Subject>;
  /** The minimum ratio to the baseline's throughput. */
  readonly goal: number;
  readonly pairs: number;
}

/** The two servers alternate, because the machine's speed varies. */
async function against({ rows, bytes, scale, directory }: Bench, comparison: Comparison): Promise<void> {
  const { name, goal } = comparison;
  const pairs = Math.max(1, Math.round(comparison.pairs * scale));
  const shape = { acks: 'all', recordBytes: RECORD_BYTES, totalBytes: bytes / 4, fsync: true } as const;
  const rounds: (readonly [plain: Round, other: Round])[] = [];
  const measure = async (subject: Subject): Promise<Round> => {
    const { topic, records, recordsPerSecond, serverCores } = await subject.produce(shape);
    const readings: number[] = [];
    while (readings.length < READINGS) readings.push((await subject.consume(topic, records)).recordsPerSecond);
    await subject.dropTopic(topic);
    return {
      written: recordsPerSecond,
      read: median(readings),
      cpu: (serverCores ?? Number.NaN) / recordsPerSecond,
    };
  };
  for (let pair = 0; pair < pairs; pair++) {
    const [plain, other] = [await Subject.start(directory, { name: 'plain' }), await comparison.start(directory)];
    try {
      for (const subject of [plain, other]) await measure(subject);
      // A run waits for the disk writes of the previous one, so each server goes first equally often.
      rounds.push([await measure(plain), await measure(other)]);
      const having = await measure(other);
      rounds.push([await measure(plain), having]);
    } finally {
      await Promise.all([plain.stop(), other.stop()]);
    }
  }
  const ratio = (of: (round: Round) => number) => median(rounds.map(([plain, other]) => of(other) / of(plain)));
  const [written, read, cpu] = [
    ratio((round) => round.written),
    ratio((round) => round.read),
    ratio((round) => round.cpu),
  ];
  rows.add({
    name: `1 KiB records written with ${name}`,
    value: median(rounds.map(([, other]) => other.written)),
    unit: 'records/s',
    note: `${written.toFixed(2)} × without, reading ${read.toFixed(2)} ×, CPU of the server ${cpu.toFixed(2)} ×; ${rounds.length} turns`,
    goal: atLeast(Math.min(written, read), goal, `${goal} × without`),
  });
}
