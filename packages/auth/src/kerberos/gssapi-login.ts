/**
 * GSSAPI as a login of connections (RFC 4752), by Kerberos:
 *
 *   client  its ticket                          server  the reply, if the client wants one
 *   client  nothing                             server  the layers that there are, signed: none but TLS below
 *   client  its choice and perhaps a name       server  nothing
 *
 * Where there is no reply, the layers come in its place. Only the last message proves that the client has its ticket's key
 * now: what was recorded of another login leads nowhere. The name has no effect, as in Apache Kafka: kafka-python sends the
 * server's.
 */
import { BarnabasError } from '@barnabas/protocol';
import type { SaslAnswer, SaslExchange, SaslMechanism } from '@barnabas/rpc';
import type { AcceptedTicket, KerberosAcceptor } from './acceptor.js';
import type { KerberosNames } from './kerberos-names.js';

const NOTHING = Buffer.alloc(0);
/** No layer, and so no message that has one. */
const LAYERS = Buffer.from([1, 0, 0, 0]);

export function gssapiLogin(acceptor: KerberosAcceptor, names: KerberosNames): SaslMechanism {
  const begin = (): SaslExchange => {
    let ticket: AcceptedTicket | undefined;
    let hasOffered = false;
    const offer = ({ wrapping }: AcceptedTicket): SaslAnswer => {
      hasOffered = true;
      return { message: wrapping.wrap(LAYERS), isDone: false };
    };
    const answer = async (message: Buffer): Promise<SaslAnswer> => {
      if (ticket === undefined) {
        ticket = acceptor.accept(message);
        return ticket.reply === undefined ? offer(ticket) : { message: ticket.reply, isDone: false };
      }
      if (!hasOffered) return offer(ticket);
      if (ticket.wrapping.unwrap(message)[0] !== LAYERS[0]) {
        throw new BarnabasError('SASL_AUTHENTICATION_FAILED', 'the client wants a security layer of GSSAPI: use TLS');
      }
      const user = names.userOf(ticket.principal, ticket.realm);
      return { message: NOTHING, isDone: true, identity: { principal: `User:${user}`, isValid: () => true } };
    };
    return { answer };
  };
  return { name: 'GSSAPI', begin };
}
