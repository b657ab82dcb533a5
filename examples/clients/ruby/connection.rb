# Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication).
require 'base64'
require 'grpc'

# These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
CHANNEL_ARGS = {
  'grpc.keepalive_time_ms' => 10_000,
  'grpc.keepalive_timeout_ms' => 5_000,
  'grpc.http2.ping_timeout_ms' => 5_000,
  'grpc.http2.max_pings_without_data' => 0,
  'grpc.http2.bdp_probe' => 0, # its pings would time out on a slow link
  'grpc.http2.lookahead_bytes' => 4_194_304,
  'grpc.min_reconnect_backoff_ms' => 4_000, # the connect timeout
  'grpc.max_reconnect_backoff_ms' => 1_000,
}.freeze

def connect(service, address, channel_args = {})
  service::Stub.new(address, credentials, channel_args: CHANNEL_ARGS.merge(channel_args))
end

def credentials
  ca, certificate, login, token = %w[CA CERTIFICATE LOGIN TOKEN].map { |name| ENV["BARNABAS_#{name}"] }
  return :this_channel_is_insecure unless ca

  identity = certificate && File.read(certificate) # the file also contains the private key
  tls = GRPC::Core::ChannelCredentials.new(File.read(ca), identity, identity)
  return tls unless login || token

  header = token ? "Bearer #{token}" : "Basic #{Base64.strict_encode64(login)}"
  tls.compose(GRPC::Core::CallCredentials.new(proc { { 'authorization' => header } }))
end
