/** A host on the network: its name, its power state, and the process that listens on it. */
import type { Listener } from './call.js';

export class Host {
  listener: Listener | undefined;
  /** The machine has no power: not even its operating system answers. */
  isOff = false;

  constructor(readonly name: string) {}
}
