/** The Kubernetes operator. */
export { customResources } from './core/index.js';
export { KubernetesApi, KubernetesError } from './kubernetes-api.js';
export type { KubernetesServer } from './kubernetes-api.js';
export { prepareClientsCa, runOperator } from './operator.js';
export type { OperatorOptions } from './operator.js';
export type { ClientSettings } from './user-secret.js';
