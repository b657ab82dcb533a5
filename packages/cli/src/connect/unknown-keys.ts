/** Detects unrecognized keys in connector and worker configurations. */
import { unknownKey } from '@barnabas/common/config';
import { WORKER_KEYS } from '@barnabas/connect/keys';

/** Keys below these are those of clients, of the worker's converters, and of groups of topics that are made. */
const OPEN = /^(topic\.creation|(producer|consumer|admin)\.override|(key|value|header)\.converter)\./;

/** A sentence for each of `given` that is not among the `known` ones. */
export function unknownKeys(given: readonly string[], known: readonly string[]): readonly string[] {
  return given.filter((key) => !known.includes(key) && !OPEN.test(key)).map((key) => unknownKey(key, known).text);
}

/** Keys below these are those of clients, converters, providers, certificates and topics; none is for the worker itself. */
const OPEN_TO_WORKERS =
  /^((producer|consumer|admin|(key|value|header)\.converter|config\.providers|listeners\.https|(config|offset|status)\.storage|ssl|sasl)\.|security\.protocol$)/;

/** Kafka Connect worker keys for things that Barnabas workers handle automatically. */
const NEEDLESS =
  /^((session|rebalance|request|offset\.flush)\.timeout\.ms|heartbeat\.interval\.ms|(connections|metadata|retry|reconnect|socket)\..*|client\.(id|dns\.lookup)|connect\.protocol|scheduled\.rebalance\..*|(inter\.)?worker\..*|(send|receive)\.buffer\.bytes|plugin\.discovery|metrics?\..*|auto\.include\.jmx\.reporter|internal\..*|topic\.tracking\.enable|offset\.storage\.file\.filename)$/;

/** Kafka Connect worker keys that have no equivalent. */
const MISSING =
  /^(access\.control\.|admin\.listeners|response\.http\.|rest\.advertised\.listener$|topic\.tracking\.allow\.reset$)/;

/** A sentence for each key of a worker's file that is unknown, and one for all that are needless. */
export function unknownWorkerKeys(given: readonly string[]): readonly string[] {
  const known = WORKER_KEYS.map(({ name }) => name);
  const needless = given.filter((key) => NEEDLESS.test(key));
  const others = given.filter((key) => !known.includes(key) && !OPEN_TO_WORKERS.test(key) && !NEEDLESS.test(key));
  return [
    ...(needless.length === 0 ? [] : [`these keys are not needed in Barnabas: ${needless.join(', ')}`]),
    ...others.map((key) =>
      MISSING.test(key) ? `${key} is not supported and has no effect` : unknownKey(key, known).text,
    ),
  ];
}
