/** The errors of a simulated disk. Nodes and checks recognize them by the words "simulated disk". */
import { messageOf } from '@barnabas/common';
import { StoreError } from '@barnabas/store';

const TEXTS = {
  write: ['io', 'failed'],
  sync: ['io', 'failed to sync'],
  read: ['io', 'failed to read'],
  full: ['no-space', 'is full'],
  files: ['no-resources', 'is out of file descriptors'],
} as const;

export type DiskError = keyof typeof TEXTS;

export function diskError(what: DiskError, location: string): StoreError {
  const [kind, text] = TEXTS[what];
  return new StoreError(kind, `the simulated disk of ${location} ${text}`, location);
}

/** Whether an error, or the text of one, reports this failure. */
export function isDiskError(what: DiskError, error: unknown): boolean {
  const text = messageOf(error);
  return text.includes('simulated disk') && text.includes(TEXTS[what][1]);
}

/** The product must recover from these without an operator. */
export const isTransient = (error: unknown): boolean => isDiskError('full', error) || isDiskError('files', error);
