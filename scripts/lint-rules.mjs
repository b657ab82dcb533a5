// The rules of .oxlintrc.json that are our own.

/** A rule that reports each node which one of the selectors finds. */
const refusing = (messages) => ({
  create: (context) =>
    Object.fromEntries(
      Object.entries(messages).map(([selector, message]) => [selector, (node) => context.report({ node, message })]),
    ),
});

export default {
  meta: { name: 'barnabas' },
  rules: {
    'no-hidden-keys': refusing({
      'ObjectExpression > SpreadElement > ObjectExpression':
        'Write the keys directly in the object: the compiler does not detect misspelled keys inside a spread',
    }),
    'pure-core': refusing({
      ':function[async=true]': 'A core must be synchronous: return an effect instead',
      'ImportDeclaration[source.value=/^node:/]': 'A core must not do I/O',
    }),
  },
};
