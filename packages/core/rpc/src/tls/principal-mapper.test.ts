import { X509Certificate } from 'node:crypto';
import { alternativeNames } from './alternative-names.js';
import { certificateFacts } from './connection-server.js';
import { GroupMapper, PrincipalMapper } from './principal-mapper.js';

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
  const names = [{ type: 'URI', value: 'spiffe://example.org/billing' }];
  expect(certificateFacts(socket)).toMatchObject({ certificate: { subject: '', names } });
  for (const rules of ['DEFAULT', 'RULE:(.*)/$1/', 'RULE:CN=(.*)/$1/']) {
    expect(() => new PrincipalMapper(rules).principalOf('')).toThrow('has no subject');
  }
  expect(new PrincipalMapper('RULE:^$/workload/,DEFAULT').principalOf('')).toBe('User:workload');
});

const NAMES = alternativeNames('DNS:Web.Shop.svc, IP Address:10.0.0.1, DNS:web.bank.svc, URI:spiffe://org/ns/shop');

test.each([
  ['DEFAULT,URI', 'CN=web'],
  ['RULE:spiffe.*/other/,DEFAULT', 'CN=web'],
  ['URI,DEFAULT', 'spiffe://org/ns/shop'],
  ['DNS', 'web.shop.svc'],
  ['DNS:web\\.(bank)\\.svc/$1/U', 'BANK'],
  ['URI:shop/part/,URI:.*//,URI:spiffe:\\/\\/org\\/ns\\/(.*)/$1/', 'shop'],
])('the rules %s give the user %s', (rules, user) => {
  expect(new PrincipalMapper(rules).principalOf('CN=web', NAMES)).toBe(`User:${user}`);
});

test('every match of a group rule adds a group', () => {
  const mapper = new GroupMapper('DNS:web\\.(.*)\\.svc/$1/,RULE:.*,O=(.*)/$1/,URI:none/x/');
  expect(mapper.groupsOf('CN=web,O=acme', NAMES)).toEqual(['acme', 'bank', 'shop']);
  expect(() => new GroupMapper('URI:spiffe://org/x/')).toThrow('barnabas.ssl.groups.mapping.rules');
});
