/** Wraps a target and overrides some of its members. Everything else, including private state, remains the target's. */
export function withOverrides<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(target, {
    get(_, key) {
      if (Object.hasOwn(overrides, key)) return Reflect.get(overrides, key);
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Replaces a method of a prototype or class. Returns a function that restores it. */
export function replaceMethod<T, K extends keyof T>(owner: T, method: K, wrap: (original: T[K]) => T[K]): () => void {
  const original = owner[method];
  owner[method] = wrap(original);
  return () => void (owner[method] = original);
}
