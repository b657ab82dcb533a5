/** Preloaded into a node under test. On SIGUSR2, it collects garbage and writes its memory use to $MEMORY_PROBE_FILE. */
import fs from 'node:fs';
import v8 from 'node:v8';
import vm from 'node:vm';

const file = process.env['MEMORY_PROBE_FILE'] ?? '';

process.on('SIGUSR2', () => {
  v8.setFlagsFromString('--expose-gc');
  const collect = vm.runInNewContext('gc') as () => void;
  collect();
  // Buffers are freed one collection later.
  collect();
  fs.writeFileSync(`${file}.new`, JSON.stringify(process.memoryUsage()));
  fs.renameSync(`${file}.new`, file);
});
