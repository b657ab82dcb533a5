/** A host on the network: its name, its power state, and the process that listens on it. */
import type { Listener } from './call.js';

export class Host {
  listener: Listener | undefined;
  /** Whether the machine has no power, so that not even its operating system responds. */
  isOff = false;

  constructor(readonly name: string) {}
}
