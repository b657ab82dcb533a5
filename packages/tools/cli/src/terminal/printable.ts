/** Replaces control characters, with which text from a cluster or a file could drive the terminal. */
export const printable = (text: string): string => text.replaceAll(/\p{Cc}+/gu, ' ');
