/**
 * The entry point of a broker that shares its machine with others, spawned by broker-process.ts. It is CommonJS and
 * loads the remaining code lazily, for the reasons given in bin.ts.
 */
import { loadProgram } from '../process/program.js';
import { tuneV8 } from '../process/runtime-tuning.js';
import type * as BrokerChild from './broker-child.js';

tuneV8();
process.env['GRPC_VERBOSITY'] ??= 'NONE';

void (loadProgram('node', require.resolve('./broker-child.js')) as typeof BrokerChild).runBrokerProcess();
