/**
 * Disables grpc-js's own logging to standard error, unless GRPC_VERBOSITY is set. Everything that it would log also
 * reaches a caller as a BarnabasError.
 */
import { logVerbosity, setLogVerbosity } from '@grpc/grpc-js';

if (process.env['GRPC_VERBOSITY'] === undefined) setLogVerbosity(logVerbosity.NONE);
