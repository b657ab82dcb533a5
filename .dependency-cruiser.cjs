// What each folder may import, enforced. Anything absent from the table is an error.
/** What every edge may import: the way into a node, as its clients have it. */
const edgeBase = ['packages/edge', 'packages/common', 'packages/protocol', 'packages/rpc', 'packages/client'];

/** The edges that a node runs, each with what it is about. Nothing but their list imports one. */
const nodeEdges = {
  'packages/edge-console': [...edgeBase, 'packages/metadata', 'packages/schemas', 'packages/sql'],
  'packages/edge-http': edgeBase,
  'packages/edge-otlp': [...edgeBase, 'packages/log-service'],
  'packages/edge-scaler': edgeBase,
  'packages/edge-schemas': [...edgeBase, 'packages/schemas'],
  'packages/edge-sql': [...edgeBase, 'packages/sql'],
};
const EDGE_LIST = '^packages\\/node\\/src\\/edges\\.ts$';

/**
 * The core: what a log cannot do without, and what each part of it may import. A name without a slash is a package or service by its folder name, and
 * `src/core` stands for every pure core of a package: those of its features, `src/FEATURE/core`, too.
 */
const core = {
  'packages/common': [],
  'packages/s3': ['packages/common'],
  // s3 only for the earlier import path @barnabas/protocol/s3.
  'packages/protocol': ['packages/common', 'packages/s3'],
  'packages/store': ['packages/common', 'packages/protocol', 'packages/s3'],
  'packages/rpc': ['packages/common', 'packages/protocol'],
  'packages/raft/src/core': ['packages/common'],
  'packages/raft': ['packages/raft/src/core', 'packages/common', 'packages/protocol', 'packages/store', 'packages/rpc'],
  'packages/log': ['packages/common', 'packages/protocol', 'packages/store'],
  // rpc only in the entry point `follower`, which brokers and gateways share; cores import the main one.
  'packages/metadata': ['packages/common', 'packages/protocol', 'packages/rpc'],
  'packages/auth': ['packages/common', 'packages/protocol', 'packages/rpc'],
  'packages/access': ['packages/common', 'packages/metadata', 'packages/protocol', 'packages/rpc'],
  'packages/quotas': ['packages/common', 'packages/metadata', 'packages/protocol', 'packages/rpc'],
  'packages/handlers': ['packages/common', 'packages/metadata', 'packages/protocol', 'packages/rpc'],
  'packages/client': ['packages/common', 'packages/protocol', 'packages/rpc'],
  'packages/subscribe/src/core': ['packages/common', 'packages/protocol', 'packages/client/src/group'],
  'packages/subscribe': [
    'packages/subscribe/src/core',
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/client',
    'packages/metadata',
    'packages/handlers',
  ],
  'packages/log-service': [
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/client',
    'packages/metadata',
  ],
  'packages/schemas': [
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/client',
    'packages/metadata',
    'packages/handlers',
  ],
  'services/controller/src/core': ['packages/common', 'packages/metadata', 'packages/protocol'],
  'services/broker/src/core': ['packages/common', 'packages/metadata', 'packages/protocol', 'packages/log'],
  'services/controller': [
    'services/controller/src/core',
    'packages/raft',
    'packages/metadata',
    'packages/rpc',
    'packages/protocol',
    'packages/common',
    'packages/store',
  ],
  'services/broker': [
    'packages/log-service',
    'packages/schemas',
    'services/broker/src/core',
    'packages/log',
    'packages/metadata',
    'packages/client',
    'packages/subscribe',
    'packages/rpc',
    'packages/protocol',
    'packages/common',
    'packages/store',
    'packages/handlers',
    'packages/access',
    'packages/quotas',
  ],
  'packages/edge': [
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/client',
    'packages/metadata',
    'packages/handlers',
  ],
  'services/gateway': [
    'packages/edge',
    'packages/log-service',
    'packages/metadata',
    'packages/client',
    'packages/subscribe',
    'packages/rpc',
    'packages/protocol',
    'packages/common',
    'packages/handlers',
  ],
};

/** Edges: what hangs on the log and reaches it as its clients do. Nothing of the core may import one. */
const edges = {
  ...nodeEdges,
  'packages/kafka': ['packages/common', 'packages/protocol', 'packages/rpc', 'packages/metadata', 'packages/handlers'],
  'packages/kafka-source': [
    'packages/kafka/src/messages',
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/metadata',
  ],
  'packages/state/src/core': ['packages/common', 'packages/protocol', 'packages/metadata', 'packages/client'],
  'packages/state': [
    'packages/state/src/core',
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/client',
    'packages/metadata',
  ],
  'packages/streams': ['packages/common', 'packages/protocol', 'packages/client', 'packages/store'],
  'packages/sql': [
    'packages/client',
    'packages/common',
    'packages/protocol',
    'packages/rpc',
    'packages/schemas',
    'packages/streams',
  ],
  'packages/connect': ['packages/client', 'packages/common', 'packages/protocol', 'packages/rpc', 'packages/schemas'],
  'packages/connectors': ['packages/connect', 'packages/common', 'packages/protocol', 'packages/s3'],
  'packages/operator/src/core': ['packages/state/src/core'],
  'packages/operator': ['packages/state', 'packages/common', 'packages/protocol', 'packages/rpc', 'packages/auth'],
};

const table = {
  ...core,
  ...edges,
  // These three put the others together.
  'packages/node': [
    ...Object.keys(nodeEdges),
    'packages/auth',
    'packages/common',
    'packages/edge',
    'packages/handlers',
    'packages/kafka',
    'packages/kafka-source',
    'packages/log',
    'packages/metadata',
    'packages/protocol',
    'packages/rpc',
    'packages/store',
    'services/broker',
    'services/controller',
    'services/gateway',
  ],
  'packages/cli': [
    'packages/auth',
    'packages/client',
    'packages/common',
    'packages/connect',
    'packages/log',
    'packages/metadata',
    'packages/node',
    'packages/operator',
    'packages/protocol',
    'packages/rpc',
    'packages/schemas',
    'packages/state',
    'packages/store',
    'services/broker',
    'services/controller',
  ],
  'packages/sim': [
    'packages/raft',
    'packages/log',
    'packages/metadata',
    'packages/common',
    'packages/protocol',
    'packages/store',
    'packages/rpc',
    'packages/client',
    'packages/subscribe',
    'services/controller',
    'services/broker',
  ],
};

const escape = (path) => path.replaceAll('/', '\\/');
const CORE = '(?:core|[^\\/]+\\/core)';
/** The files of a room. */
const filesOf = (room) => `^${escape(room).replace(/core$/, CORE)}\\/`;
/** A room's own files, without the cores nested inside it when they are a room of their own. */
const own = (room) => (table[`${room}/src/core`] ? `^${escape(room)}\\/src\\/(?!${CORE}\\/)` : filesOf(room));

const tableRules = Object.entries(table).map(([room, allowed]) => ({
  name: `import-table:${room}`,
  severity: 'error',
  from: { path: own(room), pathNot: ['\\.test\\.ts$', '\\/dist\\/'] },
  to: {
    path: '^(packages|services)\\/',
    pathNot: [room, ...allowed].map(filesOf),
  },
}));

module.exports = {
  forbidden: [
    ...tableRules,
    {
      name: 'the-core-imports-no-edge',
      comment: 'holds whatever a row of the table allows',
      severity: 'error',
      from: { path: Object.keys(core).map(filesOf), pathNot: ['\\.test\\.ts$', '\\/dist\\/'] },
      to: { path: Object.keys(edges).map(filesOf) },
    },
    {
      name: 'only-the-list-imports-edges',
      severity: 'error',
      from: { path: '^(packages|services)\\/([^/]+)\\/', pathNot: [EDGE_LIST, '\\.test\\.ts$', '\\/dist\\/'] },
      to: { path: Object.keys(nodeEdges).map((edge) => `^${escape(edge)}\\/`), pathNot: '^$1\\/$2\\/' },
    },
    {
      name: 'no-cycles',
      severity: 'error',
      // The streams and tables of a fluent interface make each other.
      from: { pathNot: ['\\/gen\\/', '^packages\\/streams\\/src\\/dsl\\/'] },
      to: { circular: true, viaOnly: { pathNot: '\\/gen\\/' } },
    },
    {
      name: 'only-through-exports',
      comment: 'a package is imported by its name, never by a path into it',
      severity: 'error',
      from: { path: '^(packages|services)\\/([^/]+)\\/' },
      to: {
        path: '^(packages|services)\\/',
        pathNot: '^$1\\/$2\\/',
        dependencyTypes: ['local'],
        dependencyTypesNot: ['aliased'],
      },
    },
    {
      name: 'only-store-imports-level',
      severity: 'error',
      from: { pathNot: '^packages\\/store\\/' },
      to: { path: 'node_modules\\/(level|classic-level|memory-level|abstract-level)\\/' },
    },
    {
      name: 'only-s3-imports-the-aws-sdk',
      severity: 'error',
      from: { pathNot: '^packages\\/s3\\/' },
      to: { path: 'node_modules\\/@(aws-sdk|smithy)\\/' },
    },
    {
      name: 'only-rpc-imports-grpc',
      severity: 'error',
      from: { pathNot: ['^packages\\/rpc\\/', '^test\\/bench\\/'] },
      to: { path: 'node_modules\\/@grpc\\/' },
    },
    {
      name: 'coordinators-know-no-replicas',
      comment: 'a coordinator decides on records; that a log is under them is the runtime’s business',
      severity: 'error',
      from: { path: '^services\\/broker\\/src\\/[^\\/]+\\/core\\/' },
      to: { path: ['^packages\\/log\\/', '^services\\/broker\\/src\\/core\\/'] },
    },
    {
      name: 'cores-are-pure',
      comment: 'a core takes time, randomness, disk and network from outside',
      severity: 'error',
      from: { path: `\\/src\\/${CORE}\\/`, pathNot: '\\.test\\.ts$' },
      to: { dependencyTypes: ['core', 'npm', 'npm-dev'], pathNot: '^packages\\/' },
    },
  ],
  options: {
    tsConfig: { fileName: 'tsconfig.cruise.json' },
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '(\\/dist\\/|\\.d\\.ts$)' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'require', 'node', 'default'] },
  },
};
