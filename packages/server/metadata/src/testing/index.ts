/** Fixtures for the tests of packages that read metadata. Not shipped. */
export { TestNetwork } from './test-network.js';
export { ScriptedSource, broker, smallCluster, topic } from './fake-metadata-source.js';
