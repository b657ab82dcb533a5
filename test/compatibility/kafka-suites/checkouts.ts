/** Locates suites that no registry provides. An environment variable names the checkout. */
import fs from 'node:fs';
import path from 'node:path';

export function checkoutOf(variable: string): string {
  const folder = process.env[variable];
  if (folder === undefined || folder === '') throw new Error(`${variable} is to name a checkout of the client`);
  if (!fs.existsSync(folder)) throw new Error(`${variable} names ${folder}, which is not there`);
  return path.resolve(folder);
}
