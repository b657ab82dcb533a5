// Compiles sources individually, without type checking. A full build takes a few seconds, and later builds compile only
// changed files (build-state.mjs). `tsc -b` checks the types and writes the declarations (setup.mjs).
import fs from 'node:fs';
import path from 'node:path';
import { buildState, outputOf, writeAtomically } from './build-state.mjs';
import { writeOtlpProtos } from './otlp-protos.mjs';

/** These match config/tsconfig.base.json. */
const OPTIONS = {
  swcrc: false,
  sourceMaps: true,
  jsc: { parser: { syntax: 'typescript' }, target: 'es2022' },
  // ES modules must be able to import our packages by name, and some of our dependencies are ES modules only.
  module: { type: 'commonjs', ignoreDynamic: true, exportInteropAnnotation: true },
};

/** Returns the number of files compiled. */
export async function transpile(root) {
  const state = buildState(root);
  state.forget();
  writeOtlpProtos(root);
  for (const output of state.removed.flatMap((file) => outputOf(file) ?? [])) {
    for (const file of [output, `${output}.map`]) fs.rmSync(path.join(root, file), { force: true });
  }
  const { transformFile } = state.stale.length > 0 ? await import('@swc/core') : {};
  const results = await Promise.allSettled(
    state.stale.map(async (file) => {
      const [source, output] = [path.join(root, file), path.join(root, outputOf(file))];
      const { code, map } = await transformFile(source, OPTIONS).catch((error) => {
        throw new Error(`Cannot compile ${file}:\n${error.message.replace(/\s*Caused by:[\s\S]*/, '')}`);
      });
      const sourceFile = path.relative(path.dirname(output), source);
      writeAtomically(`${output}.map`, JSON.stringify({ ...JSON.parse(map), sources: [sourceFile] }));
      writeAtomically(output, `${code}//# sourceMappingURL=${path.basename(output)}.map\n`);
    }),
  );
  const failure = results.find(({ status }) => status === 'rejected');
  if (failure !== undefined) throw failure.reason;
  state.save();
  return state.stale.length;
}
