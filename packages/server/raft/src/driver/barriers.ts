/** Pending read barriers. Each waits until the core confirms it, and then until its index is applied. */
import { deferred } from '@barnabas/common';
import type { Deferred } from '@barnabas/common';
import type { BarnabasError } from '@barnabas/protocol';

export class Barriers {
  #nextId = 1;
  readonly #unconfirmed = new Map<number, Deferred<number>>();
  #unapplied: { readonly index: number; readonly done: Deferred<number> }[] = [];

  add(): { readonly id: number; readonly result: Promise<number> } {
    const id = this.#nextId++;
    const done = deferred<number>();
    this.#unconfirmed.set(id, done);
    return { id, result: done.promise };
  }

  confirmed(id: number, index: number): void {
    const done = this.#unconfirmed.get(id);
    this.#unconfirmed.delete(id);
    if (done !== undefined) this.#unapplied.push({ index, done });
  }

  lost(id: number, error: BarnabasError): void {
    this.#unconfirmed.get(id)?.reject(error);
    this.#unconfirmed.delete(id);
  }

  applied(index: number): void {
    if (this.#unapplied.length === 0) return;
    const all = this.#unapplied;
    this.#unapplied = all.filter((item) => item.index > index);
    for (const waiter of all) if (waiter.index <= index) waiter.done.resolve(index);
  }

  dropAll(error: BarnabasError): void {
    for (const done of this.#unconfirmed.values()) done.reject(error);
    for (const { done } of this.#unapplied.splice(0)) done.reject(error);
    this.#unconfirmed.clear();
  }
}
