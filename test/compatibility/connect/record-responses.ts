/**
 * Records a Connect worker's responses to the calls of rest-calls.ts, for kafka-responses.json:
 *   node test/dist/compatibility/connect/record-responses.js http://127.0.0.1:8083 \
 *     > test/compatibility/connect/kafka-responses.json
 */
import { CALLS, walk } from './rest-calls.js';

async function main([base = 'http://127.0.0.1:8083']: readonly string[]): Promise<void> {
  const responses = await walk(base);
  const lines = responses.map((response, index) =>
    JSON.stringify({ call: `${CALLS[index]?.method} ${CALLS[index]?.path}`, ...response }),
  );
  process.stdout.write(`[\n${lines.join(',\n')}\n]\n`);
}

void main(process.argv.slice(2));
