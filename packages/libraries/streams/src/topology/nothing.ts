/** Whether a key or value is null or undefined. Processors treat the two alike. */
export const isNothing = (value: unknown): value is null | undefined => value === null || value === undefined;
