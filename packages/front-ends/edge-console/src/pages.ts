/**
 * Building blocks for the console's pages and mutations. A mutation's request body is validated before it is applied.
 */
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { z } from 'zod';
import type { Parameters } from '@barnabas/edge/http';
import type { CallerView } from './gateway-access.js';

/** The handler of an API query. */
export type Page = (view: CallerView, parameters: Parameters) => Promise<unknown>;
/**
 * The handler of a mutation, which receives the request body. Resolves to undefined if it has nothing to report but
 * success.
 */
export type Change = (view: CallerView, body: unknown) => Promise<unknown>;

/** Defines a mutation whose body is validated first. An invalid body causes an INVALID_REQUEST that names the field. */
export function change<T>(schema: z.ZodType<T>, run: (view: CallerView, body: T) => Promise<unknown>): Change {
  return async (view, body) => {
    const read = schema.safeParse(body);
    if (read.success) return run(view, read.data);
    const [issue] = read.error.issues;
    const fieldPath = issue?.path.join('.') ?? '';
    throw new BarnabasError(
      'INVALID_REQUEST',
      `${fieldPath === '' ? 'Request body' : fieldPath}: ${issue?.message ?? 'invalid value'}`,
    );
  };
}

/** A section of a response, or the error that explains why it is missing. */
export type Part<T> = { readonly value: T } | { readonly error: string; readonly message: string };

export async function part<T>(work: Promise<T>): Promise<Part<T>> {
  try {
    return { value: await work };
  } catch (error) {
    const { errorName, message } = toBarnabasError(error);
    return { error: errorName, message };
  }
}
