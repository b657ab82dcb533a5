/** Implements PortProbe with real TCP sockets. */
import { connect } from 'node:net';
import type { PortProbe } from '../port-probe.js';

const TIMEOUT_MS = 1_000;

export const tcpProbe: PortProbe = ({ host, port }) =>
  new Promise((resolve) => {
    const socket = connect({ host, port, timeout: TIMEOUT_MS }).unref();
    const finish = (result: Awaited<ReturnType<PortProbe>>): void => {
      socket.destroy();
      resolve(result);
    };
    socket.on('connect', () => finish('accepted'));
    socket.on('timeout', () => finish('unknown'));
    socket.on('error', (error: Error) => {
      // A name with several addresses fails with one error for each.
      const errors = (error instanceof AggregateError ? error.errors : [error]) as NodeJS.ErrnoException[];
      finish(errors.every(({ code }) => code === 'ECONNREFUSED') ? 'refused' : 'unknown');
    });
  });
