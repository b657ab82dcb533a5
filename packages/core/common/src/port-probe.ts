/** The interface that a role uses to check whether a process is listening at an address. */

/**
 * Opens a TCP connection and closes it again. 'refused' means that the host is up and nothing listens there; any other
 * failure is 'unknown'. It never rejects.
 */
export type PortProbe = (address: {
  readonly host: string;
  readonly port: number;
}) => Promise<'accepted' | 'refused' | 'unknown'>;
