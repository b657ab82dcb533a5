/** The earlier import path of the reassignment planner. */
export * from '@barnabas/metadata/placement';
