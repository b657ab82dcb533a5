# Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication).
require 'base64'
require 'grpc'

def connect(service, address, channel_args = {})
  service::Stub.new(address, credentials, channel_args: channel_args)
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
