import io.grpc.*;
import java.io.*;
import java.util.Base64;
import java.util.concurrent.Executor;

/** How these programs connect: plainly, or with TLS and a login, as variables say (../README.md#tls-and-authentication). */
class Connection {
  static ManagedChannelBuilder<?> to(String address) throws IOException {
    return Grpc.newChannelBuilder(address, credentials());
  }

  private static ChannelCredentials credentials() throws IOException {
    String ca = System.getenv("BARNABAS_CA"), certificate = System.getenv("BARNABAS_CERTIFICATE");
    String login = System.getenv("BARNABAS_LOGIN"), token = System.getenv("BARNABAS_TOKEN");
    if (ca == null) return InsecureChannelCredentials.create();
    var tls = TlsChannelCredentials.newBuilder().trustManager(new File(ca));
    if (certificate != null) tls.keyManager(new File(certificate), new File(certificate)); // the private key is in it too
    if (token != null) return CompositeChannelCredentials.create(tls.build(), header("Bearer " + token));
    if (login == null) return tls.build();
    var basic = "Basic " + Base64.getEncoder().encodeToString(login.getBytes());
    return CompositeChannelCredentials.create(tls.build(), header(basic));
  }

  /** What every call sends as `authorization`. */
  private static CallCredentials header(String value) {
    var headers = new Metadata();
    headers.put(Metadata.Key.of("authorization", Metadata.ASCII_STRING_MARSHALLER), value);
    return new CallCredentials() {
      public void applyRequestMetadata(RequestInfo call, Executor executor, MetadataApplier applier) {
        applier.apply(headers);
      }
    };
  }
}
