export { ADMIN_METHODS } from '../admin/admin-calls.js';
export type { ControllerMethod } from '../admin/admin-calls.js';
export * from './controller-client.js';
export * from './controller-directory.js';
export * from './metadata-follower.js';
export { ControllerMonitor } from './controller-monitor.js';
export { PeerSurvey } from './peer-survey.js';
