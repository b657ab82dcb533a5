/**
 * Judges a pipeline: each input has exactly one committed output. Pure. Inputs and outputs are numbers; an output has
 * the number of the input that it was made of.
 *
 *   missing      an input without an output
 *   duplicate    an input with more than one
 *   unsent       an output that is made of nothing
 *   withdrawn    an output that a reader was given, and that is not there in the end
 */
export interface Outcome {
  /** Everything in the topic that is read, from its beginning to its end. */
  readonly inputs: Iterable<number>;
  /** What a reader of committed records finds, from the beginning to the end. */
  readonly outputs: Iterable<number>;
  /** What a reader of committed records was given while the pipeline ran. */
  readonly seen: Iterable<number>;
}

export interface Anomaly {
  readonly kind: 'missing' | 'duplicate' | 'unsent' | 'withdrawn';
  readonly detail: string;
}

export function judge({ inputs, outputs, seen }: Outcome): readonly Anomaly[] {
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
