// The custom lint rules that .oxlintrc.json enables.

/** Creates a rule that reports every node that matches one of the selectors. */
const forbidSelectors = (messages) => ({
  create: (context) =>
    Object.fromEntries(
      Object.entries(messages).map(([selector, message]) => [selector, (node) => context.report({ node, message })]),
    ),
});

/** Functions that have a single definition, and where to import each from. */
const SHARED_FUNCTIONS = {
  asBuffer: '@barnabas/common',
  isObject: '@barnabas/common',
  isSameList: '@barnabas/common',
  isWildcardHost: '@barnabas/common/hosts',
  ownProperty: '@barnabas/common',
  percentDecode: '@barnabas/common',
  resolvePointer: '@barnabas/schemas/json-pointer',
  sleep: '@barnabas/common or node:timers/promises',
  sleepUnlessAborted: '@barnabas/common/system',
  sortKeys: '@barnabas/common',
  splitList: '@barnabas/common',
};

const noLocalCopy = forbidSelectors(
  Object.fromEntries(
    Object.entries(SHARED_FUNCTIONS).map(([name, source]) => [
      `:matches(FunctionDeclaration, VariableDeclarator[init.type=/Function/])[id.name="${name}"]`,
      `Import ${name} from ${source}. If this function behaves differently, give it another name`,
    ]),
  ),
);

export default {
  meta: { name: 'barnabas' },
  rules: {
    'no-hidden-keys': forbidSelectors({
      'ObjectExpression > SpreadElement > ObjectExpression':
        'Write the keys directly in the object: the compiler does not detect misspelled keys inside a spread',
    }),
    'no-local-copy': noLocalCopy,
    'pure-core': forbidSelectors({
      ':function[async=true]': 'A core must be synchronous: return an effect instead',
      'ImportDeclaration[source.value=/^node:/]': 'A core must not do I/O',
    }),
  },
};
