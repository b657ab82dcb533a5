import com.google.protobuf.MessageLite;
import io.grpc.*;
import io.grpc.stub.*;
import java.io.IOException;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiFunction;

/** One bidirectional stream. It keeps reading and sends heartbeats in the background, and detects a silent gateway. */
class Link<Request extends MessageLite, Response> implements AutoCloseable {
  private static final Metadata.Key<String> INTERVAL = Connection.key("barnabas-heartbeat-interval-ms");
  private static final long INTERVAL_MS = 3_000;

  /** For periodic work that ends with the stream. */
  final ScheduledExecutorService timer = Executors.newSingleThreadScheduledExecutor();
  private final ManagedChannel channel;
  private final StreamObserver<Request> requests;
  private final BlockingQueue<Callable<Response>> inbox = new LinkedBlockingQueue<>();
  private final AtomicReference<Metadata> headers = new AtomicReference<>();
  private volatile long heardAt = System.nanoTime();
  private long sentBytes;
  private boolean isHalfClosed;

  Link(String address, BiFunction<Channel, StreamObserver<Response>, StreamObserver<Request>> call, Request first,
      Request heartbeat) throws IOException {
    var own = new Metadata();
    own.put(INTERVAL, String.valueOf(INTERVAL_MS));
    channel = Connection.to(address).intercept(MetadataUtils.newAttachHeadersInterceptor(own),
        MetadataUtils.newCaptureMetadataInterceptor(headers, new AtomicReference<>())).build();
    requests = call.apply(channel, new StreamObserver<>() {
      public void onNext(Response response) {
        heardAt = System.nanoTime();
        inbox.add(() -> response);
      }

      public void onError(Throwable error) {
        inbox.add(() -> { throw Status.fromThrowable(error).asRuntimeException(Status.trailersFromThrowable(error)); });
      }

      public void onCompleted() {
        onError(Status.UNAVAILABLE.withDescription("the gateway ended the stream").asRuntimeException());
      }
    });
    send(first);
    timer.scheduleWithFixedDelay(() -> {
      if (headers.get() != null && !isOlderServer()) send(heartbeat);
    }, INTERVAL_MS, INTERVAL_MS, TimeUnit.MILLISECONDS);
  }

  private boolean isOlderServer() {
    return headers.get() != null && !headers.get().containsKey(INTERVAL);
  }

  /** Returns the next response, or null after a short wait. Throws StatusRuntimeException when the stream ends. */
  Response receive() throws Exception {
    var next = inbox.poll(100, TimeUnit.MILLISECONDS);
    if (next != null) return next.call();
    if (isOlderServer() || System.nanoTime() - heardAt < 3 * INTERVAL_MS * 1_000_000) return null;
    throw Status.UNAVAILABLE.withDescription("the gateway is silent").asRuntimeException();
  }

  /** Makes `receive` return now. */
  void wake() {
    inbox.add(() -> null);
  }

  synchronized void send(Request request) {
    if (isHalfClosed) return;
    sentBytes += request.getSerializedSize() + 5;
    requests.onNext(request);
  }

  synchronized void halfClose() {
    if (!isHalfClosed) requests.onCompleted();
    isHalfClosed = true;
  }

  /** By default, nginx ends a stream after 1 MiB of requests. */
  synchronized boolean needsRenewal() {
    return sentBytes > 512 << 10;
  }

  /** Cancels the stream, unless it has ended. */
  public void close() {
    timer.shutdownNow();
    channel.shutdownNow();
  }
}
