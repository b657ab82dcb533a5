/** @public 0.3.0 exports it from this file, which scripts import by path. */
export { ModuleLoader } from '../process/module-loader.js';
