/** The patterns of one link. Each is compiled once, in slices, even if it is not valid. */
import { runSliced } from '@barnabas/common';
import type { ServerTimers } from '@barnabas/common';
import { TopicPattern } from '@barnabas/protocol';

export class NameFilters {
  readonly #patterns = new Map<string, Promise<TopicPattern>>();

  constructor(private readonly timers: Pick<ServerTimers, 'slicer'>) {}

  /** Matches names that fit `include` but not `exclude`, which may be empty. Rejects with INVALID_REGULAR_EXPRESSION. */
  async get(include: string, exclude: string): Promise<(name: string) => boolean> {
    const included = await this.#pattern(include);
    const excluded = exclude === '' ? undefined : await this.#pattern(exclude);
    return (name) => included.matches(name) && excluded?.matches(name) !== true;
  }

  #pattern(source: string): Promise<TopicPattern> {
    const pattern = this.#patterns.get(source) ?? this.#compile(source);
    this.#patterns.set(source, pattern);
    return pattern;
  }

  async #compile(source: string): Promise<TopicPattern> {
    await this.timers.slicer.pause();
    return runSliced(this.timers, TopicPattern.compileInSteps(source));
  }
}
