/**
 * A decision is a handler's result: the records to commit, and the response to send once they are committed. Making a
 * decision changes no state. Only replaying its records does (metadata-timeline.ts).
 */
import { MetadataDelta } from '@barnabas/metadata';
import type { MetadataImage } from '@barnabas/metadata';
import { BarnabasError, errorToProto } from '@barnabas/protocol';
import type { internal, v1 } from '@barnabas/protocol';

/** Records that are committed atomically, such as a topic and its partitions. */
export type Unit = readonly internal.MetadataRecord[];

export interface Decision<R> {
  /** The units in commit order. After a crash, only a prefix of them may be committed. */
  readonly units: readonly Unit[];
  /** The image after applying the units. Absent if there are no units. */
  readonly image?: MetadataImage;
  readonly response: R;
  /**
   * The units are one slice of the work. Once they are committed, the request is decided again, and only the response of
   * its last slice is sent. Other requests are decided in between.
   */
  readonly isUnfinished?: boolean;
}

/** Returns a decision that has a response and no records. */
export function reply<R>(response: R): Decision<R> {
  return { units: [], response };
}

/** Converts a typed error to the result for one item of a request. Any other error is a bug and is rethrown. */
export function rejection(error: unknown): v1.Error {
  if (error instanceof BarnabasError) return errorToProto(error);
  throw error;
}

/**
 * Builds a decision. `image` reflects everything planned so far, so each step sees the effects of the earlier ones: for
 * example the second of two items in a request, or an election after a fencing.
 */
export class Plan {
  #image: MetadataImage;
  readonly #units: Unit[] = [];

  constructor(image: MetadataImage) {
    this.#image = image;
  }

  get image(): MetadataImage {
    return this.#image;
  }

  /** The metadata offset that the next record will have. */
  get nextOffset(): number {
    return this.#image.offset;
  }

  add(unit: Unit): void {
    this.addAll([unit]);
  }

  addAll(units: readonly Unit[]): void {
    const delta = new MetadataDelta(this.#image);
    let { offset } = this.#image;
    for (const unit of units) {
      if (unit.length === 0) continue;
      for (const record of unit) delta.replay(record);
      offset += unit.length;
      this.#units.push(unit);
    }
    if (offset > this.#image.offset) this.#image = delta.apply({ offset, term: this.#image.term });
  }

  decide<R>(response: R): Decision<R> {
    return { units: this.#units, image: this.#image, response };
  }

  /** Like `decide`, for a plan that may be only a slice. An unfinished plan must have made progress. */
  decideSlice<R>(response: R, isUnfinished: boolean): Decision<R> {
    return { ...this.decide(response), ...(isUnfinished && { isUnfinished }) };
  }
}

/** Appends records, each as its own unit, to a decision that was made on `image`. */
export function withRecords<R>(image: MetadataImage, decision: Decision<R>, records: Unit): Decision<R> {
  if (records.length === 0) return decision;
  const plan = new Plan(decision.image ?? image);
  const units = records.map((record) => [record]);
  plan.addAll(units);
  return { ...decision, units: [...decision.units, ...units], image: plan.image };
}

/**
 * Decides the independent items of a request in slices of at most `size`, and concatenates their results. The returned
 * function remembers its progress, so it serves one submission.
 */
export function inSlices<Item, Result>(
  itemsOf: (image: MetadataImage) => readonly Item[],
  size: number,
  decide: (image: MetadataImage, slice: Item[]) => Decision<readonly Result[]>,
): (image: MetadataImage) => Decision<Result[]> {
  const results: Result[] = [];
  let items: readonly Item[] | undefined;
  let done = 0;
  return (image) => {
    items ??= itemsOf(image);
    const decision = decide(image, items.slice(done, done + size));
    done += size;
    for (const result of decision.response) results.push(result);
    return { ...decision, response: results, isUnfinished: done < items.length };
  };
}
