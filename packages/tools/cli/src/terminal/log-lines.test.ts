import { Writable } from 'node:stream';
import { commandLogger } from './log-lines.js';
import type { Terminal } from './terminal.js';

test('prints the warnings of a node as readable lines with a remedy', () => {
  const lines: string[] = [];
  const stderr = new Writable({ write: (chunk, _, done) => done(void lines.push(String(chunk)) as undefined) });
  const terminal = { stderr, stderrIsTerminal: true, environment: { NO_COLOR: '1' } } as unknown as Terminal;
  const logger = commandLogger(terminal, 'info').child({ role: 'broker', nodeId: 1 });
  logger.warn('The disk is nearly full', { disk: '/data', free: 7, action: 'make room' });
  logger.error('A role failed', { error: new Error('no disk'), action: 'start it again' });
  logger.info('The broker serves', { clusterId: 'x' });
  logger.debug('never');
  expect(lines).toEqual([
    'warning: The disk is nearly full (disk /data, free 7): make room\n',
    'error: A role failed (no disk): start it again\n',
    'The broker serves\n',
  ]);
});
