/**
 * The SASL GSSAPI mechanism for connections (RFC 4752), using Kerberos:
 *
 *   client  ticket                              server  reply, if the client requested mutual authentication
 *   client  empty                               server  signed list of security layers: none (use TLS instead)
 *   client  chosen layer and optional name      server  empty
 *
 * Without a reply, the server sends the layers in the first step. Only the last message proves that the client holds
 * the ticket's key now, so replaying a recorded exchange fails. As in Apache Kafka, the name is ignored: kafka-python
 * sends the server's name there.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { SaslResponse, SaslExchange, SaslMechanism } from '@barnabas/rpc';
import type { AcceptedTicket, KerberosAcceptor } from './acceptor.js';
import type { KerberosNames } from './kerberos-names.js';

const EMPTY = Buffer.alloc(0);
/** Offers no security layer, and therefore a maximum message size of 0. */
const LAYERS = Buffer.from([1, 0, 0, 0]);

export function gssapiLogin(acceptor: KerberosAcceptor, names: KerberosNames): SaslMechanism {
  const begin = (): SaslExchange => {
    let ticket: AcceptedTicket | undefined;
    let hasOffered = false;
    const offer = ({ wrapping }: AcceptedTicket): SaslResponse => {
      hasOffered = true;
      return { message: wrapping.wrap(LAYERS), isDone: false };
    };
    const evaluate = async (message: Buffer): Promise<SaslResponse> => {
      if (ticket === undefined) {
        ticket = acceptor.accept(message);
        return ticket.reply === undefined ? offer(ticket) : { message: ticket.reply, isDone: false };
      }
      if (!hasOffered) return offer(ticket);
      if (ticket.wrapping.unwrap(message)[0] !== LAYERS[0]) {
        throw new BarnabasError(
          'SASL_AUTHENTICATION_FAILED',
          'The client requested a GSSAPI security layer, which is not supported. Use TLS.',
        );
      }
      const { expiresAtMs, isValid } = ticket;
      const user = names.userOf(ticket.principal, ticket.realm);
      return { message: EMPTY, isDone: true, identity: { principal: `User:${user}`, expiresAtMs, isValid } };
    };
    return { evaluate };
  };
  return { name: 'GSSAPI', begin };
}
