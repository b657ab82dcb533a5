/**
 * The interface of the four roles. A role updates the node's shared state and sends messages. It never switches roles
 * itself: it returns a transition, which RaftCore performs.
 */
import type { Message, RoleName } from './types.js';

/** The next role. `transferred` means candidate, at the leader's request. */
export type Transition = RoleName | 'transferred' | undefined;

export interface Role {
  readonly name: RoleName;
  /** Called once, on entering the role. */
  enter(): Transition;
  tick(missedTicks: number): Transition;
  /** Handles a message of the current term, or a pre-vote response. Vote requests are handled elsewhere. */
  step(message: Message): Transition;
}
