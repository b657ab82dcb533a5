// Jest's environment for Node, with fast built-ins. In Jest's sandbox each use of a global calls out of V8 and through a
// proxy, which takes longer than what `Math.min` or `Buffer.from` do. Constants of the same names hide the globals.
const vm = require('node:vm');
const { TestEnvironment } = require('jest-environment-node');

// Nothing that tests or fake timers replace: not Date, performance, the timers, process, console or fetch.
const BUILT_INS = `Array ArrayBuffer BigInt Boolean Buffer DataView Error Float64Array Int32Array JSON Map Math Number
  Object Promise Reflect RegExp Set String Symbol Uint8Array Uint16Array Uint32Array WeakMap WeakSet`.split(/\s+/);

module.exports = class extends TestEnvironment {
  constructor(config, context) {
    super(config, context);
    vm.runInContext(`const { ${BUILT_INS.join(', ')} } = globalThis;`, this.context);
  }
};
