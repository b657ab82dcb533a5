import { X509Certificate } from 'node:crypto';
import { certificateFacts } from './connection-server.js';
import { PrincipalMapper } from './principal-mapper.js';

/** Its only name is the URI spiffe://example.org/billing. */
const WITHOUT_SUBJECT = `-----BEGIN CERTIFICATE-----
MIIBQDCB86ADAgECAhQTeuok8rHecBfaNB3YjVygsuPrLTAFBgMrZXAwADAeFw0y
NjEyMjcyMTQxMTFaFw0yNzAxMjYyMTQxMTFaMAAwKjAFBgMrZXADIQDfvbuISYuI
Rs+R0rzhqPxQv1qytv5bw711Lcyy7p3L86N/MH0wHQYDVR0OBBYEFLa469NqJscX
shceKc2BvXib5i52MB8GA1UdIwQYMBaAFLa469NqJscXshceKc2BvXib5i52MA8G
A1UdEwEB/wQFMAMBAf8wKgYDVR0RAQH/BCAwHoYcc3BpZmZlOi8vZXhhbXBsZS5v
cmcvYmlsbGluZzAFBgMrZXADQQCFHorkeawmypUFjdPWfiWR7U32UQJ5wbrOqvQT
awJtyAPrq13PAjcgxgYoeH1HRv+1kC67Q/lJ+aupVgEKjlUC
-----END CERTIFICATE-----`;

test('a certificate without a subject identifies no user, unless a mapping rule names one', () => {
  const socket = {
    encrypted: true,
    authorized: true,
    getPeerX509Certificate: () => new X509Certificate(WITHOUT_SUBJECT),
  };
  expect(certificateFacts(socket)).toEqual({ certificate: { subject: '', isTrusted: true } });
  for (const rules of ['DEFAULT', 'RULE:(.*)/$1/', 'RULE:CN=(.*)/$1/']) {
    expect(() => new PrincipalMapper(rules).principalOf('')).toThrow('has no subject');
  }
  expect(new PrincipalMapper('RULE:^$/workload/,DEFAULT').principalOf('')).toBe('User:workload');
});
