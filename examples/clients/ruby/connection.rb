# How these programs connect: plainly, or with TLS and a login, as variables say (../README.md#tls-and-authentication).
require 'base64'
require 'grpc'

def connect(service, address, channel_args = {})
  service::Stub.new(address, credentials, channel_args: channel_args)
end

def credentials
  ca, certificate, login, token = %w[CA CERTIFICATE LOGIN TOKEN].map { |name| ENV["BARNABAS_#{name}"] }
  return :this_channel_is_insecure unless ca

  own = certificate && File.read(certificate) # the private key is in it too
  tls = GRPC::Core::ChannelCredentials.new(File.read(ca), own, own)
  return tls unless login || token

  header = token ? "Bearer #{token}" : "Basic #{Base64.strict_encode64(login)}"
  tls.compose(GRPC::Core::CallCredentials.new(proc { { 'authorization' => header } }))
end
