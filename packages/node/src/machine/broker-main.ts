/**
 * The entry point of a broker that shares its machine with others, spawned by broker-process.ts. It is CommonJS and
 * loads the remaining code lazily, for the reasons given in bin.ts.
 */
import { setFlagsFromString } from 'node:v8';
import { HEAP_GROWTH_FLAG } from '../runtime-tuning.js';

setFlagsFromString(HEAP_GROWTH_FLAG);
process.env['GRPC_VERBOSITY'] ??= 'NONE';

void import('./broker-life.js').then(({ liveAsBroker }) => liveAsBroker());
