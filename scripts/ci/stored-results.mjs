// @ts-check
// Records of the steps that have passed, each under a hash of all that can change its result. Every run writes them,
// and only `--resume` reads them.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { writeAtomically } from '../build-state.mjs';

/** @import { Repository } from './git.mjs' */
/** @import { Step } from './scheduler.mjs' */

/** The variables that change what tests and nodes do. */
const SETTINGS = /^(?:TEST_|BARNABAS_|NODE_OPTIONS$)|_CHECKOUT$/;

/** @type {(content: string | Buffer) => string} */
const hashOf = (content) => createHash('sha256').update(content).digest('hex');

export class StoredResults {
  #repository;
  #seed;
  /** @type {Map<string, { stamp: string, hash: string }>} */
  #hashes = new Map();

  /**
   * @param {Repository} repository
   * @param {string} [seed] The seed that the user chose. Otherwise a result with any fresh seed counts.
   */
  constructor(repository, seed = '$SEED') {
    this.#repository = repository;
    this.#seed = seed;
  }

  /** @type {(step: Step) => string | undefined} The commit on which the step passed with its present inputs. */
  passedOn(step) {
    const record = this.#recordOf(step, this.#inputsOf(step));
    return fs.existsSync(record) ? fs.readFileSync(record, 'utf8') : undefined;
  }

  /** @type {(step: Step) => (hasPassed: boolean) => void} Call it when the step starts, and its result when it ends. */
  begin(step) {
    const inputs = this.#inputsOf(step);
    const record = this.#recordOf(step, inputs);
    const isModified = this.#repository.changedSince('HEAD').some(step.reads);
    const commit = `${this.#repository.commitOf('HEAD')}${isModified ? ' with uncommitted changes' : ''}`;
    return (hasPassed) => {
      // A failure outweighs an earlier success. If an input was written meanwhile, it is unknown which version passed.
      if (!hasPassed) fs.rmSync(record, { force: true });
      else if (JSON.stringify(this.#inputsOf(step)) === JSON.stringify(inputs)) writeAtomically(record, commit);
    };
  }

  /** @type {(step: Step) => { file: string, stamp: string, hash: string }[]} */
  #inputsOf(step) {
    return this.#repository
      .files()
      .filter(step.reads)
      .map((file) => {
        const location = path.join(this.#repository.root, file);
        const { ctimeMs, size, mode } = fs.statSync(location);
        const stamp = `${ctimeMs} ${size}`;
        let known = this.#hashes.get(file);
        if (known?.stamp !== stamp) known = { stamp, hash: `${hashOf(fs.readFileSync(location))} ${mode & 0o100}` };
        this.#hashes.set(file, known);
        return { file, ...known };
      });
  }

  /** @type {(step: Step, inputs: { file: string, hash: string }[]) => string} */
  #recordOf({ name, command }, inputs) {
    const settings = Object.entries(process.env).filter(([variable]) => SETTINGS.test(variable));
    const machine = [process.version, process.platform, process.arch, settings.map(String).sort()];
    const key = hashOf(
      JSON.stringify([
        command.replaceAll('$SEED', () => this.#seed),
        machine,
        inputs.map(({ file, hash }) => [file, hash]),
      ]),
    );
    return path.join(this.#repository.root, '.cache', 'ci-results', `${name}-${key}`);
  }
}
