/** Declared state: what a cluster is to have, from documents or from Kubernetes, and what brings it there. */
export { applyDeclared } from './apply.js';
export type { ApplyOptions, Outcome } from './apply.js';
export { readDocuments } from './documents/read-documents.js';
export type { DeclaredHere, DocumentProblem, NamedText, ReadDocuments } from './documents/read-documents.js';
export { resolveSources } from './sources.js';
export type { Sources } from './sources.js';
export { carryOut } from './cluster/carry-out.js';
export { planFor, planRemoval } from './cluster/objects.js';
export type { Connectors, Target } from './cluster/target.js';
export { worksNow } from './cluster/works.js';
