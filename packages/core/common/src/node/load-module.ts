/**
 * Loads operator-supplied JavaScript modules. A configuration key gives the module's path, where Kafka would take a
 * class name.
 */
import path from 'node:path';
import { pathToFileURL } from 'node:url';

export type LoadModule = (file: string) => Promise<unknown>;

const importModule: LoadModule = (file) => import(pathToFileURL(file).href);

/** Returns a module's named export, or that property of its default export. Rejects if the module cannot be loaded. */
export async function exportOfModule(file: string, name: string, load: LoadModule = importModule): Promise<unknown> {
  const loaded = await load(path.resolve(file));
  return propertyOf(loaded, name) ?? propertyOf(propertyOf(loaded, 'default'), name);
}

export function propertyOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>)[name] : undefined;
}
