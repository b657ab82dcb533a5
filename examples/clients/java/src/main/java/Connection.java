import io.grpc.*;
import java.io.*;
import java.util.*;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/** Opens channels, with the TLS settings and credentials from the environment, and decides which errors to retry. */
class Connection {
  /** Larger records arrive as placeholders. The receive limit leaves space for the rest of a message. */
  static final int MAX_RECORD_BYTES = 60 << 20;
  private static final Set<Status.Code> TRANSIENT = Set.of(Status.Code.UNAVAILABLE, Status.Code.CANCELLED,
      Status.Code.ABORTED, Status.Code.INTERNAL, Status.Code.UNKNOWN, Status.Code.DEADLINE_EXCEEDED);

  static ManagedChannelBuilder<?> to(String address) throws IOException {
    return Grpc.newChannelBuilder(address, credentials()).maxInboundMessageSize(64 << 20)
        // These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
        .keepAliveTime(10, TimeUnit.SECONDS).keepAliveTimeout(5, TimeUnit.SECONDS).keepAliveWithoutCalls(true);
  }

  static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  /** Returns an empty string if the error has no such trailer, because it comes from a proxy or the network. */
  static String trailer(StatusRuntimeException error, String name) {
    return error.getTrailers() == null ? "" : Objects.toString(error.getTrailers().get(key(name)), "");
  }

  static boolean isRetriable(StatusRuntimeException error) {
    if (trailer(error, "barnabas-error-code").isEmpty()) return TRANSIENT.contains(error.getStatus().getCode());
    return trailer(error, "barnabas-retriable").equals("true");
  }

  /** Waits 100 ms after the first failure, and up to 1 s after later ones. */
  static void backOff(int failures) throws InterruptedException {
    Thread.sleep((long) (Math.min(1_000, 100 << Math.min(failures, 4)) * (0.8 + 0.4 * Math.random())));
  }

  private static ChannelCredentials credentials() throws IOException {
    String ca = System.getenv("BARNABAS_CA"), certificate = System.getenv("BARNABAS_CERTIFICATE");
    String login = System.getenv("BARNABAS_LOGIN"), token = System.getenv("BARNABAS_TOKEN");
    if (ca == null) return InsecureChannelCredentials.create();
    var tls = TlsChannelCredentials.newBuilder().trustManager(new File(ca));
    if (certificate != null) tls.keyManager(new File(certificate), new File(certificate)); // the file also contains the private key
    if (token != null) return CompositeChannelCredentials.create(tls.build(), header("Bearer " + token));
    if (login == null) return tls.build();
    var basic = "Basic " + Base64.getEncoder().encodeToString(login.getBytes());
    return CompositeChannelCredentials.create(tls.build(), header(basic));
  }

  /** Adds the `authorization` header to every call. */
  private static CallCredentials header(String value) {
    var headers = new Metadata();
    headers.put(key("authorization"), value);
    return new CallCredentials() {
      public void applyRequestMetadata(RequestInfo call, Executor executor, MetadataApplier applier) {
        applier.apply(headers);
      }
    };
  }
}
