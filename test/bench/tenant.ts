/**
 * A tenant in its own process. Writes the given number of bytes per second to a topic, unless it is throttled.
 *   tenant.js BOOTSTRAP CLIENT-ID TOPIC BYTES-A-SECOND RECORD-BYTES
 */
import { BarnabasClient } from '@barnabas/client';
import { MiB } from './measure.js';

function main([bootstrap = '', clientId = '', topic = '', bytesPerSecond = '', bytes = '']: readonly string[]): void {
  const recordBytes = Number(bytes);
  const producer = new BarnabasClient({ bootstrap, clientId }).producer({ bufferMemory: 4 * MiB });
  const value = Buffer.alloc(recordBytes, 'x');
  const startedAt = performance.now();
  let sent = 0;
  setInterval(() => {
    const due = ((performance.now() - startedAt) / 1000) * Number(bytesPerSecond);
    for (; sent < due && producer.writable; sent += recordBytes) producer.send({ topic, value }).catch(() => {});
  }, 5);
}

process.once('disconnect', () => process.exit());
main(process.argv.slice(2));
