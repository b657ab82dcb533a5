// Decides which sources need compiling. The record of the last build holds each input's content hash under its relative
// path, so a clone that is copied or moved stays up to date. Size and modification time are only a shortcut for hashing.
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** Beside the outputs, so that it survives a reinstallation of node_modules and is deleted with them. */
const RECORD = 'packages/tools/cli/dist/build-state.json';
const FOLDERS = ['packages', 'services', 'proto', 'test'];
/** A change to one of these files outdates every output. */
const COMPILER_INPUTS = ['scripts/transpile.mjs', 'config/tsconfig.base.json'];

const hashOf = (content) => createHash('sha256').update(content).digest('base64url').slice(0, 22);

/** The compiled file of a source, or undefined if the file is not compiled. Paths are relative and use slashes. */
export function outputOf(file) {
  if (!/(?<!\.test|\.d|\/test-support)\.ts$/.test(file) || file.includes('/test-kit/')) return undefined;
  const [, project, rest] =
    /^((?:packages\/[^/]+|services)\/[^/]+(?=\/src\/)|test)(?:(?<!^test)\/src)?\/(.+)\.ts$/.exec(file) ?? [];
  return project === undefined ? undefined : `${project}/dist/${rest}.js`;
}

function* inputsIn(root, folder) {
  for (const entry of fs.readdirSync(path.join(root, folder), { withFileTypes: true })) {
    const file = `${folder}/${entry.name}`;
    if (['node_modules', 'dist'].includes(entry.name) || file === 'proto/opentelemetry') continue;
    if (entry.isDirectory()) yield* inputsIn(root, file);
    else if (!entry.name.startsWith('.') && /\.(ts|json|proto|txt)$/.test(entry.name)) yield file;
  }
}

function readRecord(root) {
  try {
    return JSON.parse(fs.readFileSync(path.join(root, RECORD), 'utf8')) ?? {};
  } catch (error) {
    if (error.code === 'ENOENT' || error instanceof SyntaxError) return {};
    throw error;
  }
}

/**
 * Detects truncation and zeroed blocks. A checksum would not do, because the type checker rewrites outputs in place. Both
 * compilers end a file with the name of its source map.
 */
function isIntact(output) {
  try {
    const bytes = fs.readFileSync(output);
    return !bytes.includes(0) && /\.js\.map\s*$/.test(bytes.toString('latin1', Math.max(0, bytes.length - 10)));
  } catch (error) {
    if (['ENOENT', 'EIO'].includes(error.code)) return false;
    throw error;
  }
}

/** Replaces a file in one step, so that neither an interruption nor a concurrent reader sees a part of it. */
export function writeAtomically(file, content) {
  const draft = `${file}.${process.pid}.draft`;
  fs.mkdirSync(path.dirname(file), { recursive: true });
  try {
    fs.writeFileSync(draft, content);
    fs.renameSync(draft, file);
  } finally {
    fs.rmSync(draft, { force: true });
  }
}

/** Compares the sources with the last build. Writes nothing until `save` or `forget` is called. */
export function buildState(root) {
  const recorded = readRecord(root);
  const inputs = {};
  let isRecordCurrent = true;
  for (const file of [...COMPILER_INPUTS, ...FOLDERS.flatMap((folder) => [...inputsIn(root, folder)])]) {
    const { size, mtimeMs } = fs.statSync(`${root}/${file}`);
    const known = recorded[file];
    const isUntouched = known?.size === size && known.mtimeMs === mtimeMs;
    inputs[file] = isUntouched ? known : { size, mtimeMs, hash: hashOf(fs.readFileSync(`${root}/${file}`)) };
    isRecordCurrent &&= isUntouched;
  }
  const files = Object.keys(inputs).sort();
  const hasChanged = (file) => recorded[file]?.hash !== inputs[file].hash;
  const isAllStale = COMPILER_INPUTS.some(hasChanged);
  // Reading every output would slow down each command. A power cut, unlike a write, leaves the times of a file unchanged.
  const recordedMs = fs.statSync(path.join(root, RECORD), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  const hasRebooted = recordedMs < Date.now() - os.uptime() * 1000;
  const isUsable = (output) => {
    const stats = fs.statSync(`${root}/${output}`, { throwIfNoEntry: false });
    if (stats === undefined) return false;
    if (!hasRebooted && stats.ctimeMs <= recordedMs) return true;
    isRecordCurrent = false;
    return isIntact(`${root}/${output}`);
  };
  const stale = files.filter((file) => {
    const output = outputOf(file);
    return output !== undefined && (isAllStale || hasChanged(file) || !isUsable(output));
  });
  const removed = Object.keys(recorded).filter((file) => !(file in inputs));
  const write = (content) => writeAtomically(path.join(root, RECORD), JSON.stringify(content));
  return {
    /** Sources to compile. */
    stale,
    /** Inputs of the last build that no longer exist. */
    removed,
    isBuilt: stale.length === 0 && removed.length === 0 && !files.some(hasChanged),
    /** False if the next comparison must read files again, as after a copy. */
    isRecordCurrent,
    /** Identifies the content of all inputs. */
    digest: () => hashOf(files.map((file) => `${file} ${inputs[file].hash}\n`).join('')),
    /** Call before compiling: a failed build may leave outputs that match neither the old nor the new source. */
    forget() {
      const outdated = new Set(stale);
      write(Object.fromEntries(Object.entries(recorded).filter(([file]) => !outdated.has(file))));
    },
    save: () => write(inputs),
  };
}
