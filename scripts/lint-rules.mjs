// The custom lint rules that .oxlintrc.json enables.

/** Creates a rule that reports every node that matches one of the selectors. */
const forbidSelectors = (messages) => ({
  create: (context) =>
    Object.fromEntries(
      Object.entries(messages).map(([selector, message]) => [selector, (node) => context.report({ node, message })]),
    ),
});

export default {
  meta: { name: 'barnabas' },
  rules: {
    'no-hidden-keys': forbidSelectors({
      'ObjectExpression > SpreadElement > ObjectExpression':
        'Write the keys directly in the object: the compiler does not detect misspelled keys inside a spread',
    }),
    'pure-core': forbidSelectors({
      ':function[async=true]': 'A core must be synchronous: return an effect instead',
      'ImportDeclaration[source.value=/^node:/]': 'A core must not do I/O',
    }),
  },
};
