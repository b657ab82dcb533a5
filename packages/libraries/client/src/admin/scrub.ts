/** The results of Admin.startScrub and Admin.describeScrub. */
import { errorFromProto, v1 } from '@barnabas/protocol';
import type { BarnabasError } from '@barnabas/protocol';

/** The scrubber of one broker or controller. */
export interface NodeScrub {
  /** A node with both roles has two entries. */
  readonly role: 'broker' | 'controller';
  /** Its node.id. */
  readonly nodeId: number;
  /** The current or last scrub of each directory. */
  readonly disks: readonly v1.DiskScrub[];
  /** Set if the node did not respond. */
  readonly error: BarnabasError | undefined;
}

export function fromWireScrub({ role, nodeId, disks, error }: v1.NodeScrub): NodeScrub {
  return {
    role: role === v1.NodeRole.BROKER ? 'broker' : 'controller',
    nodeId,
    disks,
    error: error && errorFromProto(error),
  };
}
