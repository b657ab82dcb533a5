/**
 * Compares the output of the clients with that of the servers. Each customer numbers its calls from 1, and makes the next
 * one only after an acknowledgement.
 *
 *   lost            an acknowledged call never arrived
 *   out-of-order    a call first arrived before its predecessor
 *   wrong-response  a response belongs to another request
 *   wrong-id        deliveries of one call have different ids, or two calls share an id
 *   stored-twice    the topic has two records for one idempotency key
 *   dead-letter     a call was abandoned, although the server never rejects one
 */
export interface History {
  /** `METHOD CUSTOMER NUMBER`, followed for a quote by `-> CUSTOMER NUMBER CENTS`. */
  readonly acknowledged: readonly string[];
  /** `METHOD CUSTOMER NUMBER DELIVERY_ID`, in the order of arrival. */
  readonly arrived: readonly string[];
  /** The call id of each record in the topic that has one. */
  readonly storedIds: readonly string[];
  readonly deadLetters: readonly string[];
}

export interface Result {
  readonly anomalies: readonly string[];
  /** Deliveries of a call after its first. */
  readonly duplicates: number;
  /** The duplicates that arrived after a later call of the same customer. */
  readonly lateDuplicates: number;
}

const CENTS_PER_NUMBER = 250;

export function check({ acknowledged, arrived, storedIds, deadLetters }: History): Result {
  const anomalies = deadLetters.map((letter) => `dead-letter: ${letter}`);
  const idOfCall = new Map<string, string>();
  const ids = new Set<string>();
  const latest = new Map<string, number>();
  let lateDuplicates = 0;
  for (const line of arrived) {
    const [method, customer = '', number, id = ''] = line.split(' ');
    const call = `${method} ${customer} ${number}`;
    const previous = latest.get(customer) ?? 0;
    if (idOfCall.has(call)) {
      if (idOfCall.get(call) !== id) anomalies.push(`wrong-id: ${line}`);
      if (Number(number) < previous) lateDuplicates += 1;
      continue;
    }
    if (ids.has(id)) anomalies.push(`wrong-id: ${line}`);
    if (Number(number) !== previous + 1) anomalies.push(`out-of-order: ${call} after ${previous}`);
    idOfCall.set(call, id);
    ids.add(id);
    latest.set(customer, Number(number));
  }
  for (const line of acknowledged) {
    const [call = '', response] = line.split(' -> ');
    const [method, customer, number] = call.split(' ');
    if (!idOfCall.has(call)) anomalies.push(`lost: ${call}`);
    if (method === 'Quote' && response !== `${customer} ${number} ${CENTS_PER_NUMBER * Number(number)}`)
      anomalies.push(`wrong-response: ${line}`);
  }
  const stored = new Set<string>();
  for (const id of storedIds) {
    if (stored.has(id)) anomalies.push(`stored-twice: ${id}`);
    stored.add(id);
  }
  return { anomalies, duplicates: arrived.length - idOfCall.size, lateDuplicates };
}
