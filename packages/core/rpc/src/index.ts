export { groupsOfPeer, isCertified, principalOfPeer } from './admission.js';
export type { Authenticator, CertificateMapping, Identity, ListenerIdentity, PeerFacts } from './admission.js';
export {
  ANONYMOUS_PRINCIPAL,
  BROWSING_HEADER,
  CLIENT_ID_HEADER,
  fitsInHeader,
  forwardingHeaders,
  NODE_HEADERS,
  REQUEST_ID_HEADER,
} from './caller.js';
export type { Caller } from './caller.js';
export { isBuiltInService } from './dynamic-services.js';
export type {
  DynamicServices,
  MetadataEntries,
  RawRequest,
  RawResponse,
  ServiceDescriptors,
  StatusName,
} from './dynamic-services.js';
export * from './types.js';
export * from './role.js';
export { createConnector } from './channel-connector.js';
export type { ConnectorOptions } from './channel-connector.js';
export type { ClientTls } from './grpc/channel.js';
export type { ConnectionGate } from './grpc/connection-gate.js';
export { isSingleValuedHeader } from './grpc/raw-calls.js';
export { serve } from './grpc/server.js';
export type { ServeOptions, ServerTls } from './grpc/server.js';
export { FailureDetector } from './failure-detector.js';
export type { BrokerStatus } from './failure-detector.js';
export { HEARTBEAT_HEADER } from './grpc/heartbeats.js';
export { HealthDefinition } from './health.js';
export { MAX_MESSAGE_BYTES } from './limits.js';
export type { ClientLimits, CountedConnection, ConnectionAge, Limits, ServerLimits } from './limits.js';
export { estimateBytes } from './local/delivery-queue.js';
export { LocalNetwork } from './local/local-network.js';
export type { LocalServeOptions } from './local/local-network.js';
export { CertificateStore } from './tls/certificate-store.js';
export type { CertificateSources, CertificateStoreOptions } from './tls/certificate-store.js';
export { certificateFacts, ConnectionServer } from './grpc/connection-server.js';
export type { ConnectionServerOptions } from './grpc/connection-server.js';
export { CIPHER_SUITES, TLS_VERSIONS } from './tls/cipher-suites.js';
export type { CipherSuite, TlsVersion } from './tls/cipher-suites.js';
export { contextOptions } from './tls/credentials.js';
export type { ChannelTls, ClientAuth, ListenerTls } from './tls/credentials.js';
export { GroupMapper, PrincipalMapper } from './tls/principal-mapper.js';
export { CredentialsAuthenticator } from './sasl/credentials-authenticator.js';
export type { Mechanism } from './sasl/credentials-authenticator.js';
export { bearerLogin, plainLogin } from './sasl/connection-login.js';
export type { SaslResponse, SaslExchange, SaslMechanism } from './sasl/connection-login.js';
export { basicCredentials, PlainMechanism } from './sasl/plain.js';
export type { ScramUsers } from './sasl/plain.js';
export { loginOf, parseJaas, usersOf } from './sasl/jaas.js';
export type { JaasLogin } from './sasl/jaas.js';
export { clientSecurity } from './client-security.js';
export type { ClientSecurity, SecuritySettings } from './client-security.js';
export {
  formatScramCredential,
  makeScramCredential,
  MIN_ITERATIONS,
  MAX_ITERATIONS,
  parseScramCredential,
  SCRAM_MECHANISMS,
} from './sasl/scram-credential.js';
export type { ScramCredential, ScramMechanism } from './sasl/scram-credential.js';
export { ScramClient } from './sasl/scram-exchange.js';
export { isScramMechanism, ScramService } from './sasl/scram-service.js';
export { ScramReplayCache } from './sasl/scram-replay-cache.js';
export type { ScramArbiters, ScramDirectory } from './sasl/scram-service.js';
export { RETRY_AFTER_SECONDS, isConnectFailure } from './wire-status.js';
export { notAuthenticated } from './sasl/errors.js';
export { hostBased, loadKerberos } from './sasl/kerberos-library.js';
export type { KerberosContext, KerberosLibrary } from './sasl/kerberos-library.js';
export { pemsIn } from '@barnabas/common/text';
export { copyContext } from './call-context.js';
export { claimedGroups } from './sasl/token-groups.js';
export { COORDINATOR_HEADER, forwardWrite, watchPauses } from './write-order/forward-write.js';
export { orderWrites } from './write-order/ordered-writes.js';
export type { WriteTarget, WriteTargets } from './write-order/ordered-writes.js';
export { memoryExhausted } from './call-errors.js';
export { DecompressedBytes } from './memory/decompressed-bytes.js';
export { encodeOnce } from './codec.js';
export { MAX_TIMEOUT_MS, timeToTry } from './deadline.js';
