/** Waits for enough event loop iterations that everything sent within this process has been delivered. */
export async function settled(): Promise<void> {
  for (let turn = 0; turn < 50; turn += 1) await new Promise((resolve) => setImmediate(resolve));
}
