/** Writes the cases as Python and Go source, installs their dependencies in .cache, and builds the programs. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { GO_CLIENT, python } from '../../conformance/toolchains.js';
import { repository } from '../../support/node-process.js';
import { quote, topicOf } from './cases.js';
import type { Case, CaseType, Generator, Party } from './cases.js';

const CONFLUENT = 'confluent-kafka[avro,json,protobuf,schemaregistry]==2.16.2';
const sources = path.join(repository, 'test/compatibility/typed-values');
const cache = path.join(repository, '.cache', 'typed-values');

export type Command = readonly [program: string, ...args: string[]];

function run([program, ...args]: Command, cwd: string): void {
  execFileSync(program, args, { cwd, stdio: ['ignore', 'inherit', 'pipe'] });
}

export async function buildPrograms(
  directory: string,
  generator: Generator,
  cases: readonly Case[],
): Promise<Record<Exclude<Party, 'typescript'>, Command>> {
  const [own, confluent] = [await python(), confluentPython()];
  const write = (name: string, text: string) => fs.writeFileSync(path.join(directory, name), text);
  for (const name of ['party.py', 'party.go']) fs.copyFileSync(path.join(sources, name), path.join(directory, name));
  for (const name of ['go.mod', 'go.sum']) fs.copyFileSync(path.join(GO_CLIENT, name), path.join(directory, name));
  for (const [name, text] of generator.protos) write(`${name}.proto`, text);
  write('python_cases.py', pythonSource('python', generator, cases));
  write('confluent_cases.py', pythonSource('confluent', generator, cases));
  write('cases.go', goSource(generator, cases));
  const [plugin, library] = [path.join(cache, 'protoc-gen-go'), 'barnabas.example/client'];
  run(['go', 'build', '-o', plugin, 'google.golang.org/protobuf/cmd/protoc-gen-go'], GO_CLIENT);
  const files = [...generator.protos.keys()].map((name) => `${name}.proto`);
  run(
    [
      own,
      '-m',
      'grpc_tools.protoc',
      '-I.',
      `--plugin=${plugin}`,
      '--python_out=.',
      '--go_out=module=matrix:.',
      ...files,
    ],
    directory,
  );
  run(
    ['go', 'mod', 'edit', '-module=matrix', `-require=${library}@v0.0.0`, `-replace=${library}=${GO_CLIENT}`],
    directory,
  );
  run(['go', 'build', '-buildvcs=false', '-gcflags=matrix/...=-N -l', '-ldflags=-s', '-o', 'party', '.'], directory);
  const script = path.join(directory, 'party.py');
  return {
    python: [own, script, 'python'],
    confluent: [confluent, script, 'confluent'],
    go: [path.join(directory, 'party')],
  };
}

function confluentPython(): string {
  const environment = path.join(cache, 'python');
  const [program, stamp] = [path.join(environment, 'bin', 'python'), path.join(environment, '.packages')];
  if (!fs.existsSync(stamp) || fs.readFileSync(stamp, 'utf8') !== CONFLUENT) {
    run(['python3', '-m', 'venv', '--clear', environment], repository);
    run([program, '-m', 'pip', 'install', '--quiet', '--no-compile', CONFLUENT], repository);
    fs.writeFileSync(stamp, CONFLUENT);
  }
  return program;
}

const PYTHON_HEAD = `from dataclasses import dataclass
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Optional
from google.protobuf.json_format import Parse
def instant(micros):
    return datetime(1970, 1, 1, tzinfo=timezone.utc) + timedelta(microseconds=micros)`;

function pythonSource(party: 'python' | 'confluent', generator: Generator, cases: readonly Case[]): string {
  const rows = cases.map((one) => {
    const hasClasses = party === 'python' || one.format === 'PROTOBUF';
    const types = (list: readonly CaseType[]) =>
      list.map((type) => `(${hasClasses ? type.python : 'dict'}, ${quote(type.schema.text)})`).join(', ');
    const samples = one.samples.map(({ type, written, read }) => `\n  (${type}, ${written[party]}, ${read[party]})`);
    return `("${topicOf(one, party)}", "${one.format}", [${types(one.writerTypes)}], [${types(one.readerTypes)}], [${samples.join(',')}]),`;
  });
  const imports = [...generator.protos.keys()].map((name) => `import ${name}_pb2`);
  const classes = party === 'python' ? ['from pydantic import BaseModel', ...generator.python] : [];
  return [PYTHON_HEAD, ...imports, ...classes, 'CASES = [', ...rows, ']'].join('\n');
}

const GO_CODECS = { AVRO: 'avrocodec', JSON: 'jsoncodec', PROTOBUF: 'protocodec' } as const;

function goSource(generator: Generator, cases: readonly Case[]): string {
  const rows = cases.map((one) => {
    const serde = (types: readonly CaseType[]): string => {
      const codecs = types.map(
        ({ go, schema }) =>
          `must(${GO_CODECS[one.format]}.New[${go}](${one.format === 'AVRO' ? quote(schema.text) : ''}))`,
      );
      const args = one.variant === 'events' ? codecs.map((codec) => `barnabas.Event(${codec})`) : codecs;
      return `${one.variant === 'events' ? 'events' : 'single'}("${topicOf(one, 'go')}", ${args.join(', ')})`;
    };
    const samples = one.samples.map(({ written, read }) => `{${written.go}, ${read.go}},\n`).join('');
    return `func init() { cases = append(cases, testCase{${serde(one.writerTypes)}, ${serde(one.readerTypes)}, []sample{\n${samples}}}) }`;
  });
  const library = 'barnabas.example/client/barnabas';
  const imports = [
    'math/big',
    'time',
    library,
    ...Object.values(GO_CODECS).map((name) => `${library}/${name}`),
    ...[...generator.protos.keys()].map((name) => `matrix/${name}`),
  ];
  return [
    'package main',
    ...imports.map((name) => `import "${name}"`),
    'var _, _ = big.Rat{}, time.UTC',
    ...generator.go,
    ...rows,
  ].join('\n');
}
