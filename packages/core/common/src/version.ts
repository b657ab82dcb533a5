/** The version of this release. `node scripts/version.mjs VERSION` sets it. */
export const VERSION: string = '0.4.0';
