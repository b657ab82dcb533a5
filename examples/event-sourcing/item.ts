// The domain model of a warehouse item: its events, state and commands. It performs no I/O.

export type ItemEvent =
  | { readonly type: 'received'; readonly quantity: number }
  | { readonly type: 'picked'; readonly quantity: number; readonly order: string };

export interface Item {
  readonly quantity: number;
}

export const NEW_ITEM: Item = { quantity: 0 };

/** Validates a request against the item's current state. Returns the resulting events, or throws ValidationError. */
export type Command = (item: Item) => readonly ItemEvent[];

export class ValidationError extends Error {}

export function apply({ quantity }: Item, event: ItemEvent): Item {
  return { quantity: event.type === 'received' ? quantity + event.quantity : quantity - event.quantity };
}

export const receive =
  (quantity: number): Command =>
  () => [{ type: 'received', quantity }];

export const pick =
  (quantity: number, order: string): Command =>
  (item) => {
    if (item.quantity < quantity)
      throw new ValidationError(`order ${order} requests ${quantity}, but the stock is ${item.quantity}`);
    return [{ type: 'picked', quantity, order }];
  };
