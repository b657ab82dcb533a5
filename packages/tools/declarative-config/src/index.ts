/** Declared state: the desired state of a cluster, from documents or Kubernetes, and the code that applies it. */
export { applyDeclared } from './apply.js';
export type { ApplyOptions, Outcome } from './apply.js';
export { readDocuments } from './documents/read-documents.js';
export type { LocatedDeclaration, DocumentProblem, NamedText, ReadDocuments } from './documents/read-documents.js';
export { resolveSources } from './sources.js';
export type { Sources } from './sources.js';
export { executeSteps } from './cluster/execute-steps.js';
export { planFor, planRemoval } from './cluster/plan-objects.js';
export type { Connectors, Target } from './cluster/target.js';
export { fetchHealth } from './cluster/health.js';
