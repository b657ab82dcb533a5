// Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication).
#pragma once
#include <cstdlib>
#include <fstream>
#include <grpcpp/grpcpp.h>
#include <iterator>
#include <memory>
#include <string>

namespace connection {

inline std::string variable(const char* name) {
  const char* value = std::getenv(name);
  return value ? value : "";
}

inline std::string read(const std::string& file) {
  std::ifstream opened(file);
  return {std::istreambuf_iterator<char>(opened), {}};
}

inline std::string base64(const std::string& text) {
  static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string out;
  for (size_t at = 0; at < text.size(); at += 3) {
    unsigned bits = 0;
    for (size_t n = 0; n < 3; n++) bits = bits << 8 | (at + n < text.size() ? static_cast<unsigned char>(text[at + n]) : 0);
    for (size_t n = 0; n < 4; n++) out += at + n > text.size() ? '=' : digits[bits >> (18 - 6 * n) & 63];
  }
  return out;
}

// The `authorization` header that is sent with every call.
struct Header : grpc::MetadataCredentialsPlugin {
  explicit Header(std::string value) : value(std::move(value)) {}
  grpc::Status GetMetadata(grpc::string_ref, grpc::string_ref, const grpc::AuthContext&,
                           std::multimap<grpc::string, grpc::string>* metadata) override {
    metadata->emplace("authorization", value);
    return grpc::Status::OK;
  }
  std::string value;
};

inline std::shared_ptr<grpc::ChannelCredentials> credentials() {
  const auto ca = variable("BARNABAS_CA"), certificate = variable("BARNABAS_CERTIFICATE");
  const auto login = variable("BARNABAS_LOGIN"), token = variable("BARNABAS_TOKEN");
  if (ca.empty()) return grpc::InsecureChannelCredentials();
  const auto identity = certificate.empty() ? "" : read(certificate);  // the file also contains the private key
  auto tls = grpc::SslCredentials({read(ca), identity, identity});
  if (login.empty() && token.empty()) return tls;
  auto header = std::make_unique<Header>(token.empty() ? "Basic " + base64(login) : "Bearer " + token);
  return grpc::CompositeChannelCredentials(tls, grpc::MetadataCredentialsFromPlugin(std::move(header)));
}

inline std::shared_ptr<grpc::Channel> open(const std::string& address, grpc::ChannelArguments arguments = {}) {
  // These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
  arguments.SetInt("grpc.keepalive_time_ms", 10000);
  arguments.SetInt("grpc.keepalive_timeout_ms", 5000);
  arguments.SetInt("grpc.http2.ping_timeout_ms", 5000);
  arguments.SetInt("grpc.http2.max_pings_without_data", 0);
  arguments.SetInt("grpc.http2.bdp_probe", 0);  // its pings would time out on a slow link
  arguments.SetInt("grpc.http2.lookahead_bytes", 4194304);
  arguments.SetInt("grpc.min_reconnect_backoff_ms", 4000);  // the connect timeout
  arguments.SetInt("grpc.max_reconnect_backoff_ms", 1000);
  return grpc::CreateCustomChannel(address, credentials(), arguments);
}

}  // namespace connection
