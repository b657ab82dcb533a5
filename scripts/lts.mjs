// `npm run suite -- lts [PATH...]`: runs Jest tests on the recommended release of Node.js. Default: the main paths.
import { spawnSync } from 'node:child_process';
import path from 'node:path';
import { LTS, nodeOf } from './node-releases.mjs';

const node = nodeOf(LTS);
const PATH = `${path.dirname(node)}${path.delimiter}${process.env.PATH}`;
const options = { stdio: 'inherit', env: { ...process.env, PATH } };
const paths = process.argv.length > 2 ? process.argv.slice(2) : ['test/integration/main-paths'];
spawnSync(node, ['--version'], options);
process.exitCode = spawnSync(node, ['node_modules/jest/bin/jest.js', ...paths], options).status ?? 1;
