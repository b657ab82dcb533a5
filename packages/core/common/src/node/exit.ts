/** Exit statuses of a process, and the errors that carry one. */

export const EXIT_OK = 0;
export const EXIT_FAILED = 1;
export const EXIT_USAGE = 2;
/** As shells report a process ended by Ctrl-C. */
export const EXIT_INTERRUPTED = 130;

/** A failure in the command's own words. */
export class CliError extends Error {
  override readonly name = 'CliError';
  constructor(
    message: string,
    readonly exitCode: number = EXIT_FAILED,
    readonly code: string | undefined = undefined,
  ) {
    super(message);
  }
}

/** The command line is invalid. */
export class UsageError extends CliError {
  constructor(message: string) {
    super(message, EXIT_USAGE);
  }
}
