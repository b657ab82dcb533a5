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
        'name the keys in the object itself: within a spread the compiler takes one that is misspelt',
    }),
    'pure-core': refusing({
      ':function[async=true]': 'a core is synchronous: return an effect',
      'ImportDeclaration[source.value=/^node:/]': 'a core does no I/O',
    }),
  },
};
