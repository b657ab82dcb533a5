/**
 * Checks the output of the Flink job: each key must have exactly the results `KEY:1:1` to `KEY:ROUNDS:ROUNDS`, in
 * order.
 */
export function checkCounts(results: readonly string[], keys: readonly string[], rounds: number): string[] {
  return keys.flatMap((key) => {
    const own = results.filter((result) => result.startsWith(`${key}:`));
    const wrong = own.findIndex((result, index) => result !== `${key}:${index + 1}:${index + 1}`);
    if (wrong >= 0) return [`result ${wrong + 1} of ${key} is ${own[wrong]}`];
    return own.length === rounds ? [] : [`${key} has ${own.length} results instead of ${rounds}`];
  });
}
