/** Waits for enough event loop iterations that everything sent within this process has been delivered. */
export async function flushEventLoop(): Promise<void> {
  for (let tick = 0; tick < 50; tick += 1) await new Promise((resolve) => setImmediate(resolve));
}
