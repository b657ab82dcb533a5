/** Verifies Kerberos tickets and OAuth tokens, and issues certificates. */
export { makeAuthority, makeCertificate, makeKeystore } from './certificates/make-certificates.js';
export type { CertificateRequest, CertifiedKey } from './certificates/make-certificates.js';
export { OauthBearerMechanism } from './oauth/oauth-bearer.js';
export type { OauthBearerOptions } from './oauth/oauth-bearer.js';
export { KerberosService } from './kerberos/kerberos-service.js';
export { KerberosAcceptor } from './kerberos/acceptor.js';
export { gssapiLogin } from './kerberos/gssapi-login.js';
export { KerberosNames } from './kerberos/kerberos-names.js';
export { Keytab } from './kerberos/keytab.js';
export { ServiceAccountMechanism } from './oauth/service-accounts.js';
