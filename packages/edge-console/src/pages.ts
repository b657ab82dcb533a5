/**
 * Building blocks for the console's pages and mutations. A mutation's request body is validated before it is applied.
 */
import { BarnabasError, toBarnabasError } from '@barnabas/protocol';
import type { z } from 'zod';
import type { Parameters } from '@barnabas/edge/http';
import type { CallerView } from './access.js';

/** What a part of the API takes and gives. */
export type Page = (view: CallerView, parameters: Parameters) => Promise<unknown>;
/** Takes the body of a request; undefined: there is nothing to tell but that it is done. */
export type Change = (view: CallerView, body: unknown) => Promise<unknown>;

/** A change whose body is checked first: what is wrong with it is an INVALID_REQUEST that names the place. */
export function change<T>(schema: z.ZodType<T>, run: (view: CallerView, body: T) => Promise<unknown>): Change {
  return async (view, body) => {
    const read = schema.safeParse(body);
    if (read.success) return run(view, read.data);
    const [issue] = read.error.issues;
    const place = issue?.path.join('.') ?? '';
    throw new BarnabasError(
      'INVALID_REQUEST',
      `${place === '' ? 'Request body' : place}: ${issue?.message ?? 'invalid value'}`,
    );
  };
}

/** A part of an answer, or why it is not there. */
export type Part<T> = { readonly value: T } | { readonly error: string; readonly message: string };

export async function part<T>(work: Promise<T>): Promise<Part<T>> {
  try {
    return { value: await work };
  } catch (error) {
    const { errorName, message } = toBarnabasError(error);
    return { error: errorName, message };
  }
}
