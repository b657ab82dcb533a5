/**
 * The only way for the servers and the CLI to remove files outside a store. The linter rejects the calls of `node:fs`.
 * Protocol: docs/protocols/destruction.md
 */
import { rmSync } from 'node:fs';
import type { RmOptions } from 'node:fs';
import { assert } from '../assert.js';
import type { Permit } from '../destruction.js';
import { rm } from './disk-io.js';

export { DISPOSABLE } from '../destruction.js';

/** Removes a file, or a directory with its contents. A missing one is ignored. */
export function removePath(location: string, permit: Permit, options?: Pick<RmOptions, 'maxRetries'>): Promise<void> {
  checkNames(permit, location);
  return rm(location, { ...options, recursive: true, force: true });
}

/** Removes a file, or with `recursive` a directory. A missing one is ignored. */
export function removePathSync(location: string, permit: Permit, options?: Pick<RmOptions, 'recursive'>): void {
  checkNames(permit, location);
  rmSync(location, { ...options, force: true });
}

/** The path may have gained a suffix that marks it as being removed. */
function checkNames(permit: Permit, location: string): void {
  const isNamed = 'disposable' in permit || location.startsWith(permit.target.name);
  assert(isNamed, 'a permit must name the path that is removed', { location });
}
