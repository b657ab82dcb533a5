/** Loads the client package. It is a separate module so that commands that need no client do not pay the load time. */
import { BarnabasClient } from '@barnabas/client';
import type { Connect } from './command-context.js';

export const connect: Connect = (options) => new BarnabasClient(options);
