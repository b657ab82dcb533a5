// Makes passing assertions cheap. Jest's `expect(value)` builds about 300 closures and a stack trace on every call,
// which dominates property tests. This wrapper first calls Jest's own matcher directly. If the assertion does not pass,
// or uses any other matcher or modifier, Jest's `expect` evaluates it and reports the failure as usual.
const jestExpect = globalThis.expect;
const { matchers } = globalThis[Symbol.for('$$jest-matchers-object')];

/** Matchers without side effects, so that evaluating one twice is safe. */
const DIRECT = `toBe toEqual toBeDefined toBeUndefined toHaveLength toBeGreaterThan toBeGreaterThanOrEqual toBeLessThan
  toBeLessThanOrEqual`.split(/\s+/);

let context;
jestExpect.extend({
  toRevealContext() {
    context = { ...this };
    return { pass: true };
  },
});
jestExpect(undefined).toRevealContext();

class Assertion {
  constructor(actual) {
    this.actual = actual;
  }
}

for (const name of [...Object.keys(matchers), 'not', 'resolves', 'rejects']) {
  Object.defineProperty(Assertion.prototype, name, {
    configurable: true,
    get() {
      return jestExpect(this.actual)[name];
    },
  });
}

/** A failed comparison consumes an iterator, and the second comparison would see something else. */
const isIterator = (value) => typeof value?.next === 'function';

for (const name of DIRECT) {
  Object.defineProperty(Assertion.prototype, name, {
    value: function matcher(...expected) {
      const isDirect = !isIterator(this.actual) && !isIterator(expected[0]);
      if (isDirect && matchers[name].call(context, this.actual, ...expected).pass) {
        jestExpect.getState().assertionCalls++;
        return;
      }
      try {
        jestExpect(this.actual)[name](...expected);
      } catch (error) {
        Error.captureStackTrace(error, matcher);
        throw error;
      }
      if (isDirect) throw new Error(`${name} failed, then passed when repeated: the compared values change when read`);
    },
  });
}

globalThis.expect = Object.assign((actual) => new Assertion(actual), jestExpect);
