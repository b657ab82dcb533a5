// The path of TypeScript 7, which builds and checks the project. The `typescript` package is release 6, because the import
// check and the option lists parse sources with its compiler API, which release 7 does not have.
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');

/** A script to run with Node.js. */
export const compiler = path.join(root, 'node_modules', '@typescript', 'native', 'bin', 'tsc');
