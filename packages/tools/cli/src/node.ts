/** The earlier import path of @barnabas/node. */
export * from '@barnabas/node';
