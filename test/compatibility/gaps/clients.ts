/**
 * The clients of the suite, installed under .cache/. Each program takes BROKER ISOLATION_LEVEL TOPIC..., reads until it is
 * killed, and prints "record TOPIC OFFSET" for each record. Some also print "position TOPIC OFFSET".
 */
import { execFileSync } from 'node:child_process';
import path from 'node:path';
import { repository } from '../../support/node-process.js';
import { classPathOf, compileProgram } from '../kafka-programs/java.js';
import { installPython, placeOf } from '../kafka-suites/python.js';

export interface Client {
  readonly name: string;
  /** Applications of this client compare its position with the end offset, so the position must cross a final gap. */
  readonly reportsPosition: boolean;
  /** Returns the command. */
  install(): readonly string[];
}

const source = path.join(repository, 'test/compatibility/gaps');

function goClient(name: string): Client {
  const program = path.join(repository, '.cache/gaps/reader');
  return {
    name,
    reportsPosition: false,
    install() {
      execFileSync('go', ['build', '-buildvcs=false', '-o', program, '.'], {
        cwd: path.join(source, 'go'),
        stdio: 'inherit',
      });
      return [program, name];
    },
  };
}

export const CLIENTS: readonly Client[] = [
  {
    name: 'java',
    reportsPosition: true,
    install() {
      compileProgram('gaps');
      return [
        'java',
        '-Xmx256m',
        '-XX:TieredStopAtLevel=1',
        '-XX:+UseSerialGC',
        '-cp',
        classPathOf('gaps'),
        'GapReader',
      ];
    },
  },
  {
    name: 'librdkafka',
    reportsPosition: true,
    install() {
      const environment = { name: 'gaps', packages: ['confluent-kafka==2.15.0'], fetch: () => undefined };
      installPython(environment);
      return [placeOf(environment).python, path.join(source, 'librdkafka_reader.py')];
    },
  },
  ...['sarama', 'franz-go', 'kafka-go'].map(goClient),
  {
    name: 'kafkajs',
    reportsPosition: false,
    install: () => [process.execPath, path.join(source, 'kafkajs-reader.mjs')],
  },
];
