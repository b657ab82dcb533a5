/** The barnabas command. To run nodes from a program, use @barnabas/node. */
export { main } from './main.js';
export type { MainDependencies } from './main.js';
export type { Terminal } from './terminal/terminal.js';
