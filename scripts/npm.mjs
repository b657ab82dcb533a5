// Builds the arguments with which `spawn` and `execFileSync` run npm on every platform.

/** On Windows npm is a batch file, which only a shell can run. */
export function npmCommand(args, options) {
  if (process.platform !== 'win32') return ['npm', args, options];
  return [`npm ${args.map((word) => `"${word}"`).join(' ')}`, [], { ...options, shell: true }];
}
