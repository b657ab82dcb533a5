/**
 * Checks that each input of a pipeline has exactly one committed output. Pure. Inputs and outputs are numbers, and an
 * output has the number of the input that produced it.
 *
 *   missing      an input without an output
 *   duplicate    an input with more than one output
 *   unsent       an output without an input
 *   withdrawn    an output that was delivered to a reader but is missing at the end
 */
export interface Outcome {
  /** The whole input topic. */
  readonly inputs: Iterable<number>;
  /** The whole output topic, read with read_committed at the end. */
  readonly outputs: Iterable<number>;
  /** The outputs that a read_committed reader received while the pipeline ran. */
  readonly seen: Iterable<number>;
}

export interface Anomaly {
  readonly kind: 'missing' | 'duplicate' | 'unsent' | 'withdrawn';
  readonly detail: string;
}

export function checkResults({ inputs, outputs, seen }: Outcome): readonly Anomaly[] {
  const sent = new Set(inputs);
  const times = new Map<number, number>();
  for (const output of outputs) times.set(output, (times.get(output) ?? 0) + 1);
  const anomalies: Anomaly[] = [];
  for (const input of sent)
    if (!times.has(input)) anomalies.push({ kind: 'missing', detail: `${input} has no output` });
  for (const [output, count] of times) {
    if (!sent.has(output)) anomalies.push({ kind: 'unsent', detail: `${output} was never written` });
    else if (count > 1) anomalies.push({ kind: 'duplicate', detail: `${output} has ${count} outputs` });
  }
  for (const output of new Set(seen)) {
    if (!times.has(output)) anomalies.push({ kind: 'withdrawn', detail: `${output} was read, and is gone` });
  }
  return anomalies;
}
