/** The earlier import path of the balancer. */
export * from '@barnabas/metadata/placement';
