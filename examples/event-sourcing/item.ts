// One item of the warehouse: what can happen to it, what it is after that, and what may be decided. No input or output.

export type ItemEvent =
  | { readonly type: 'received'; readonly quantity: number }
  | { readonly type: 'picked'; readonly quantity: number; readonly order: string };

export interface Item {
  readonly quantity: number;
}

export const NEW_ITEM: Item = { quantity: 0 };

/** Decides on the item as it is: what happens, or a Refusal. */
export type Command = (item: Item) => readonly ItemEvent[];

export class Refusal extends Error {}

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
      throw new Refusal(`order ${order} requests ${quantity}, but the stock is ${item.quantity}`);
    return [{ type: 'picked', quantity, order }];
  };
