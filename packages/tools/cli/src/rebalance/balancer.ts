/** The planner of `barnabas rebalance` is in the controller's core, because self-healing uses it too. */
export * from '@barnabas/controller/balancer';
