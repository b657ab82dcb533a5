/**
 * Rendezvous hashing: maps names to nodes so that only a node's own share moves when it joins or leaves. Gateways of
 * different releases must compute the same hashes.
 */

/** The node that owns this name; undefined if there are no nodes. */
export function rendezvousNode<Node extends { readonly id: number }>(
  name: string,
  nodes: readonly Node[],
): Node | undefined {
  const hash = hashOf(name);
  let [chosen, highest]: [Node | undefined, number] = [undefined, -1];
  for (const node of nodes) {
    const weight = mixBits(hash ^ mixBits(node.id));
    if (weight > highest) [chosen, highest] = [node, weight];
  }
  return chosen;
}

/** FNV-1a, followed by a mixing step. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < text.length; index++) hash = Math.imul(hash ^ text.charCodeAt(index), 0x01000193);
  return mixBits(hash);
}

/** The last step of MurmurHash3: each bit of the result depends on all of `value`. */
function mixBits(value: number): number {
  const once = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  const twice = Math.imul(once ^ (once >>> 13), 0xc2b2ae35);
  return (twice ^ (twice >>> 16)) >>> 0;
}
