/**
 * The program of a broker that shares its machine with others: broker-process.ts starts it. CommonJS, and with the rest
 * loaded later, for the reasons that bin.ts gives.
 */
import { setFlagsFromString } from 'node:v8';
import { HEAP_GROWTH_FLAG } from '../runtime-tuning.js';

setFlagsFromString(HEAP_GROWTH_FLAG);
process.env['GRPC_VERBOSITY'] ??= 'NONE';

void import('./broker-life.js').then(({ liveAsBroker }) => liveAsBroker());
