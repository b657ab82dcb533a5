/** A host on the network: its name, its power state, and the process that listens on it. */
import type { Listener } from './call.js';

export class Host {
  listener: Listener | undefined;
  /** Whether the machine has no power, so that not even its operating system responds. */
  isOff = false;
  /** Changes when the host is replaced under the same name. Packets to an earlier address are dropped silently. */
  address = 0;

  constructor(readonly name: string) {}
}
