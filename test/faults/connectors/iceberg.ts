/**
 * Copies log files to an Apache Iceberg table. Uses Iceberg's REST catalog from Maven Central, and reads the table with
 * pyiceberg from PyPI.
 */
import { execFile, execFileSync, spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import type { Random } from '@barnabas/common';
import { repository } from '../../support/node-process.js';
import { compare } from './file-sink-output.js';
import type { Scenario } from './scenarios.js';

const run = promisify(execFile);

/** Prints the lines of the table as JSON. */
const READ = `
import json, sys
from pyiceberg.catalog.rest import RestCatalog
table = RestCatalog("lake", uri=sys.argv[1]).load_table("lake.lines")
print(json.dumps(table.scan().to_arrow()["line"].to_pylist()))
`;

export class IcebergCatalog {
  private constructor(
    private readonly child: ChildProcess,
    private readonly python: string,
    readonly url: string,
  ) {}

  static async start(folder: string): Promise<IcebergCatalog> {
    const source = path.join(repository, 'test/faults/connectors/iceberg');
    const target = path.join(source, 'target');
    const changedMs = (file: string): number => fs.statSync(file, { throwIfNoEntry: false })?.mtimeMs ?? 0;
    const program = path.join(source, 'src', 'main', 'java', 'Catalog.java');
    if (changedMs(path.join(target, 'classes', 'Catalog.class')) < changedMs(program)) {
      const options = ['dependency:copy-dependencies', `-DoutputDirectory=${path.join(target, 'lib')}`];
      execFileSync('mvn', ['-q', '-B', 'package', ...options], { cwd: source, stdio: 'inherit' });
    }
    const environment = path.join(repository, '.cache', 'pyiceberg');
    const python = path.join(environment, 'bin', 'python');
    if (!fs.existsSync(path.join(environment, 'bin', 'pyiceberg'))) {
      execFileSync('python3', ['-m', 'venv', environment], { stdio: 'inherit' });
      execFileSync(python, ['-m', 'pip', 'install', '-q', 'pyiceberg[pyarrow]'], { stdio: 'inherit' });
    }
    const classes = [path.join(target, 'classes'), path.join(target, 'lib', '*')].join(path.delimiter);
    const args = ['-cp', classes, 'Catalog', path.join(folder, 'warehouse')];
    const child = spawn('java', args, { stdio: ['ignore', 'pipe', 'ignore'] });
    const [url] = (await once(createInterface({ input: child.stdout }), 'line')) as [string];
    return new IcebergCatalog(child, python, url);
  }

  /** The newest snapshot of the table; undefined while there is none. */
  async snapshot(): Promise<string | undefined> {
    const response = await fetch(`${this.url}/v1/namespaces/lake/tables/lines`);
    return /"current-snapshot-id":(\d+)/.exec((await response.text()).replaceAll(' ', ''))?.[1];
  }

  async lines(): Promise<string[]> {
    const { stdout } = await run(this.python, ['-c', READ, this.url], { maxBuffer: 2 ** 30 });
    return JSON.parse(stdout) as string[];
  }

  async stop(): Promise<void> {
    const exited = once(this.child, 'exit');
    this.child.kill('SIGKILL');
    await exited;
  }
}

export class IcebergScenario implements Scenario {
  readonly name = 'lake';
  readonly #written: string[] = [];
  readonly #logs: string;

  constructor(
    folder: string,
    private readonly catalog: IcebergCatalog,
  ) {
    this.#logs = path.join(folder, 'lake-logs');
  }

  prepare(): Promise<void> {
    fs.mkdirSync(this.#logs);
    return Promise.resolve();
  }

  connectors(): ReturnType<Scenario['connectors']> {
    const text = { 'value.converter': 'org.apache.kafka.connect.storage.StringConverter' };
    return {
      'lake-in': {
        'connector.class': 'FileSource',
        files: this.#logs,
        topic: 'lines',
        'scan.interval.ms': '200',
        'topic.creation.default.partitions': '4',
        'topic.creation.default.replication.factor': '1',
        ...text,
      },
      'lake-out': {
        'connector.class': 'IcebergSink',
        topics: 'lines',
        'tasks.max': '2',
        'iceberg.tables': 'lake.${topic}',
        'iceberg.tables.auto-create-enabled': 'true',
        'iceberg.control.commit.interval-ms': '2000',
        'iceberg.catalog.uri': this.catalog.url,
        transforms: 'line',
        'transforms.line.type': 'org.apache.kafka.connect.transforms.HoistField$Value',
        'transforms.line.field': 'line',
        ...text,
      },
    };
  }

  write(random: Random): Promise<void> {
    const lines = Array.from({ length: 1 + random.below(20) }, (_, index) => `line ${this.#written.length + index}`);
    // The key of a record is its file, so several files fill several partitions.
    fs.appendFileSync(path.join(this.#logs, `${random.below(8)}.log`), lines.map((line) => `${line}\n`).join(''));
    this.#written.push(...lines);
    return Promise.resolve();
  }

  arrived(): Promise<string | undefined> {
    return this.catalog.snapshot();
  }

  async difference(): Promise<string | undefined> {
    return compare(this.#written, await this.catalog.lines());
  }

  async close(): Promise<void> {
    await this.catalog.stop();
  }
}
