// TypeScript 7, which builds and checks the project. The package `typescript` is release 6: the import check and the lists
// of options parse sources with its library, which 7 does not have.
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const root = path.resolve(path.dirname(fileURLToPath(import.meta.url)), '..');

/** A program for Node. */
export const compiler = path.join(root, 'node_modules', '@typescript', 'native', 'bin', 'tsc');
