// The imports that each folder may use. Any other import is an error.

/** The layers, lowest first. No file imports from a later layer. The table below narrows this for each package. */
const layers = [
  'packages/core',
  'packages/libraries',
  'packages/server',
  'packages/front-ends',
  'services',
  'packages/assembly',
  'packages/tools',
];

/** The imports that every edge may use: the same access to a node that clients have. */
const edgeBase = [
  'packages/front-ends/edge',
  'packages/core/common',
  'packages/core/protocol',
  'packages/core/rpc',
  'packages/libraries/client',
];

/** The edges that a node runs. Only the node's list of edges imports them. */
const nodeEdges = {
  'packages/front-ends/edge-calls': [...edgeBase, 'packages/libraries/schemas'],
  'packages/front-ends/edge-console': [
    ...edgeBase,
    'packages/server/metadata',
    'packages/libraries/schemas',
    'packages/front-ends/sql',
  ],
  'packages/front-ends/edge-http': edgeBase,
  'packages/front-ends/edge-otlp': [...edgeBase, 'packages/server/api/src/log'],
  'packages/front-ends/edge-scaler': edgeBase,
  'packages/front-ends/edge-schemas': [...edgeBase, 'packages/libraries/schemas'],
  'packages/front-ends/edge-sql': [...edgeBase, 'packages/front-ends/sql'],
};
const EDGE_LIST = '^packages\\/assembly\\/node\\/src\\/config\\/edges\\.ts$';

/**
 * The parts that the log needs, each with the folders that it may import. A path that ends in `src/core` stands for all
 * pure cores of a package, including those in `src/FEATURE/core`.
 */
const logParts = {
  'packages/core/common': [],
  'packages/core/file-formats': ['packages/core/common'],
  'packages/core/s3': ['packages/core/common'],
  // s3 only for the earlier import path @barnabas/protocol/s3.
  'packages/core/protocol': ['packages/core/common', 'packages/core/s3'],
  'packages/core/store': ['packages/core/common', 'packages/core/protocol', 'packages/core/s3'],
  'packages/core/rpc': ['packages/core/common', 'packages/core/protocol'],
  'packages/server/raft/src/core': ['packages/core/common'],
  'packages/server/raft': [
    'packages/server/raft/src/core',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/store',
    'packages/core/rpc',
  ],
  'packages/server/log': ['packages/core/common', 'packages/core/protocol', 'packages/core/store'],
  // rpc only in the entry point `follower`, which brokers and gateways share; cores import the main one.
  'packages/server/metadata': ['packages/core/common', 'packages/core/protocol', 'packages/core/rpc'],
  'packages/server/auth': ['packages/core/common', 'packages/core/protocol', 'packages/core/rpc'],
  'packages/server/api': [
    'packages/core/common',
    'packages/server/metadata',
    'packages/core/protocol',
    'packages/core/rpc',
  ],
  'packages/server/access': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/server/metadata',
    'packages/server/api',
  ],
  'packages/libraries/client': ['packages/core/common', 'packages/core/protocol', 'packages/core/rpc'],
  'packages/server/api/src/subscribe/core': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/libraries/client/src/group',
  ],
  'packages/server/api/src/fan-out': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/client',
  ],
  'packages/server/api/src/subscribe': [
    'packages/server/api/src/fan-out',
    'packages/server/api/src/subscribe/core',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/client',
    'packages/server/metadata',
    'packages/server/api',
  ],
  'packages/server/api/src/log': [
    'packages/server/api/src/fan-out',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/client',
    'packages/server/metadata',
  ],
  'packages/libraries/schemas': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/client',
  ],
  'services/controller/src/core': ['packages/core/common', 'packages/server/metadata', 'packages/core/protocol'],
  'services/broker/src/core': [
    'packages/core/common',
    'packages/server/metadata',
    'packages/core/protocol',
    'packages/server/log',
  ],
  'services/controller': [
    'services/controller/src/core',
    'packages/server/raft',
    'packages/server/metadata',
    'packages/core/rpc',
    'packages/core/protocol',
    'packages/core/common',
    'packages/core/store',
  ],
  'services/broker': [
    'packages/server/api/src/log',
    'packages/libraries/schemas',
    'services/broker/src/core',
    'packages/server/log',
    'packages/server/metadata',
    'packages/libraries/client',
    'packages/server/api/src/subscribe',
    'packages/core/rpc',
    'packages/core/protocol',
    'packages/core/common',
    'packages/core/store',
    'packages/server/api',
  ],
  'packages/front-ends/edge': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/client',
    'packages/server/metadata',
    'packages/server/api',
  ],
  'services/gateway': [
    'packages/front-ends/edge',
    'packages/server/api/src/log',
    'packages/server/metadata',
    'packages/libraries/client',
    'packages/server/api/src/subscribe',
    'packages/core/rpc',
    'packages/core/protocol',
    'packages/core/common',
    'packages/server/api',
  ],
};

/** Edges use the log as its clients do. No part of the log may import one. */
const edges = {
  ...nodeEdges,
  'packages/front-ends/kafka': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/server/metadata',
    'packages/server/api',
  ],
  'packages/front-ends/kafka-source': [
    'packages/front-ends/kafka/src/messages',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/server/metadata',
  ],
  'packages/tools/declarative-config/src/core': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/server/metadata',
    'packages/libraries/client',
  ],
  'packages/tools/declarative-config': [
    'packages/tools/declarative-config/src/core',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/client',
    'packages/server/metadata',
  ],
  'packages/libraries/streams': [
    'packages/core/common',
    'packages/core/protocol',
    'packages/libraries/client',
    'packages/core/store',
  ],
  'packages/front-ends/sql': [
    'packages/libraries/client',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/schemas',
    'packages/libraries/streams',
  ],
  'packages/libraries/connect': [
    'packages/core/file-formats',
    'packages/libraries/client',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/schemas',
  ],
  'packages/libraries/connectors': [
    'packages/libraries/connect',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/s3',
  ],
  'packages/tools/operator/src/core': ['packages/tools/declarative-config/src/core'],
  'packages/tools/operator': [
    'packages/tools/declarative-config',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/server/auth',
  ],
};

const table = {
  ...logParts,
  ...edges,
  // These packages assemble the others.
  'packages/assembly/node': [
    ...Object.keys(nodeEdges),
    'packages/server/access',
    'packages/server/auth',
    'packages/core/common',
    'packages/front-ends/edge',
    'packages/server/api',
    'packages/front-ends/kafka',
    'packages/front-ends/kafka-source',
    'packages/server/log',
    'packages/server/metadata',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/core/store',
    'services/broker',
    'services/controller',
    'services/gateway',
  ],
  'packages/tools/backup': [
    'packages/core/common',
    'packages/core/file-formats',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/core/store',
    'packages/libraries/client',
    'packages/server/metadata',
    'packages/assembly/node',
  ],
  'packages/tools/cli': [
    'packages/tools/backup',
    'packages/core/file-formats',
    'packages/server/auth',
    'packages/libraries/client',
    'packages/core/common',
    'packages/libraries/connect',
    'packages/server/log',
    'packages/server/metadata',
    'packages/assembly/node',
    'packages/tools/operator',
    'packages/core/protocol',
    'packages/core/rpc',
    'packages/libraries/schemas',
    'packages/tools/declarative-config',
    'packages/core/store',
    'services/broker',
    'services/controller',
  ],
  'packages/tools/sim': [
    'packages/server/raft',
    'packages/server/log',
    'packages/server/metadata',
    'packages/core/common',
    'packages/core/protocol',
    'packages/core/store',
    'packages/core/rpc',
    'packages/libraries/client',
    'packages/libraries/streams',
    'packages/libraries/connect',
    'packages/libraries/schemas',
    'packages/front-ends/edge-calls',
    'packages/front-ends/sql',
    'packages/server/api/src/subscribe',
    'services/controller',
    'services/gateway',
    'services/broker',
    'packages/libraries/connectors',
    'packages/tools/cli',
  ],
};

const escape = (path) => path.replaceAll('/', '\\/');
const CORE = '(?:core|[^\\/]+\\/core)';
const WORKSPACE = '^((?:packages\\/[^/]+|services)\\/[^/]+\\/)';
const CLIENT_CLASSES =
  '^packages\\/libraries\\/client\\/src\\/(?:consumer|producer|queue|admin|table|health|client|testing)\\/';
const NOT_CHECKED = ['\\.test\\.ts$', '\\/dist\\/'];

const isCore = (folder) => folder.endsWith('/core');
const prefixOf = (folder) => `${escape(folder).replace(/(?<=src\\\/)core$/, CORE)}\\/`;
const rowsInside = (folder) => Object.keys(table).filter((row) => row.startsWith(`${folder}/`));
const filesExcept = (folder, rows) => `^${rows.map((row) => `(?!${prefixOf(row)})`).join('')}${prefixOf(folder)}`;
/** The files that permission for a folder covers: its pure cores, but no other subfolder with a row of its own. */
const filesOf = (folder) =>
  filesExcept(
    folder,
    rowsInside(folder).filter((row) => !isCore(row)),
  );
/** The files to which a folder's row applies. */
const ownFilesOf = (folder) => filesExcept(folder, rowsInside(folder));
const allFilesOf = (folder) => filesExcept(folder, []);

const layerRules = layers.map((layer, index) => ({
  name: `imports-point-down:${layer}`,
  severity: 'error',
  from: { path: allFilesOf(layer), pathNot: NOT_CHECKED },
  to: { path: '^(packages|services)\\/', pathNot: layers.slice(0, index + 1).map(allFilesOf) },
}));

const tableRules = Object.entries(table).map(([folder, allowed]) => ({
  name: `import-table:${folder}`,
  severity: 'error',
  from: { path: ownFilesOf(folder), pathNot: NOT_CHECKED },
  to: { path: '^(packages|services)\\/', pathNot: [folder, ...allowed].map(filesOf) },
}));

module.exports = {
  forbidden: [
    ...layerRules,
    ...tableRules,
    {
      name: 'the-log-imports-no-edge',
      comment: 'applies even if a row of the table allows the import',
      severity: 'error',
      from: { path: Object.keys(logParts).map(filesOf), pathNot: NOT_CHECKED },
      to: { path: Object.keys(edges).map(filesOf) },
    },
    {
      name: 'only-the-list-imports-edges',
      severity: 'error',
      // The simulator builds gateways of its own, with the edge that it tests.
      from: { path: WORKSPACE, pathNot: [EDGE_LIST, '^packages/tools/sim/src/calls/', ...NOT_CHECKED] },
      to: { path: Object.keys(nodeEdges).map((edge) => `^${escape(edge)}\\/`), pathNot: '^$1' },
    },
    {
      name: 'no-cycles',
      severity: 'error',
      from: { pathNot: '\\/gen\\/' },
      to: { circular: true, viaOnly: { pathNot: '\\/gen\\/' } },
    },
    {
      name: 'workspace-imports-resolve',
      comment: 'the other rules see an entry point only if its package exports it',
      severity: 'error',
      from: { path: WORKSPACE },
      to: { path: '^@barnabas\\/', couldNotResolve: true },
    },
    {
      name: 'only-through-exports',
      comment: 'a package is imported by its name, never by a path into it',
      severity: 'error',
      from: { path: WORKSPACE },
      to: {
        path: '^(packages|services)\\/',
        pathNot: '^$1',
        dependencyTypes: ['local'],
        dependencyTypesNot: ['aliased'],
      },
    },
    {
      name: 'only-store-imports-level',
      severity: 'error',
      from: { pathNot: '^packages\\/core\\/store\\/' },
      to: { path: 'node_modules\\/(level|classic-level|memory-level|abstract-level)\\/' },
    },
    {
      name: 'only-s3-imports-the-aws-sdk',
      severity: 'error',
      from: { pathNot: '^packages\\/core\\/s3\\/' },
      to: { path: 'node_modules\\/@(aws-sdk|smithy)\\/' },
    },
    {
      name: 'only-rpc-imports-grpc',
      severity: 'error',
      from: { pathNot: ['^packages\\/core\\/rpc\\/', '^test\\/bench\\/'] },
      to: { path: 'node_modules\\/@grpc\\/' },
    },
    {
      name: 'coordinators-know-no-replicas',
      comment: 'a coordinator core works on records, and only its runtime may access the log',
      severity: 'error',
      from: { path: '^services\\/broker\\/src\\/[^\\/]+\\/core\\/' },
      to: { path: ['^packages\\/server\\/log\\/', '^services\\/broker\\/src\\/core\\/'] },
    },
    {
      name: 'shared-client-code-imports-no-public-class',
      comment: 'servers share routing, dispatch, fetch and membership with the client',
      severity: 'error',
      from: { path: '^packages\\/libraries\\/client\\/src\\/[^\\/]+\\/', pathNot: [CLIENT_CLASSES, ...NOT_CHECKED] },
      to: { path: CLIENT_CLASSES },
    },
    {
      name: 'cores-are-pure',
      comment: 'a core takes time, randomness, disk and network from outside',
      severity: 'error',
      from: {
        path: [`\\/src\\/${CORE}\\/`, allFilesOf('packages/server/metadata/src/placement')],
        pathNot: '\\.test\\.ts$',
      },
      to: { dependencyTypes: ['core', 'npm', 'npm-dev'], pathNot: '^packages\\/' },
    },
  ],
  options: {
    webpackConfig: { fileName: 'config/import-aliases.cjs' },
    tsPreCompilationDeps: true,
    skipAnalysisNotInRules: true,
    doNotFollow: { path: 'node_modules' },
    exclude: { path: '(\\/dist\\/|\\.d\\.ts$)' },
    enhancedResolveOptions: { exportsFields: ['exports'], conditionNames: ['import', 'require', 'node', 'default'] },
  },
};
