import io.barnabas.v1.*;
import io.grpc.*;
import java.util.*;
import java.util.concurrent.*;

/**
 * A queue worker: shares the records of a topic with other workers, and accepts or releases each. Records that begin with
 * "bad" fail. Handlers run on a pool, while the main thread renews their locks and owns all state.
 *
 * <pre>java -cp target/group.jar Worker HOST:PORT[,HOST:PORT...] QUEUE [GROUP]</pre>
 */
public class Worker {
  private static final int CONCURRENCY = 10;
  private static final ShareConsumeRequest HEARTBEAT = ShareConsumeRequest.newBuilder().setHeartbeat(true).build();
  private static final ShareConsumeRequest DRAIN =
      ShareConsumeRequest.newBuilder().setDrain(ShareDrain.getDefaultInstance()).build();

  private final ShareStart.Builder start;
  private final ExecutorService pool = Executors.newFixedThreadPool(CONCURRENCY);
  /** The records whose handlers are running, each as the message that renews its lock. */
  private final Set<ShareAcknowledge> running = new HashSet<>();
  private final Queue<ShareAcknowledge> finished = new ConcurrentLinkedQueue<>();
  private final Map<Long, ShareAcknowledge> unanswered = new HashMap<>();
  private volatile Link<ShareConsumeRequest, ShareConsumeResponse> link;
  private long correlationId;
  private int failures;

  Worker(String topic, String group) {
    start = ShareStart.newBuilder().setGroupId(group).addTopics(topic).setMaxRecords(CONCURRENCY);
  }

  /** Your code goes here. After an exception, the record is delivered again. */
  private static void process(ConsumedRecord record) {
    var value = record.getValue().toStringUtf8();
    if (value.startsWith("bad")) throw new IllegalArgumentException("invalid job");
    System.out.println(record.getPartition() + " " + record.getOffset() + " " + value);
  }

  public static void main(String[] arguments) {
    var worker = new Worker(arguments[1], arguments.length > 2 ? arguments[2] : arguments[1]);
    Shutdown.around(() -> worker.run(arguments[0].split(",")));
  }

  private Void run(String[] addresses) throws Exception {
    for (int next = 0; !Shutdown.isRequested || isBusy(); ) {
      var address = addresses[next % addresses.length];
      var first = ShareConsumeRequest.newBuilder().setStart(start).build();
      try (var opened = new Link<ShareConsumeRequest, ShareConsumeResponse>(
          address, (channel, responses) -> ShareServiceGrpc.newStub(channel).shareConsume(responses), first, HEARTBEAT)) {
        link = opened;
        serve();
      } catch (StatusRuntimeException error) {
        if (!Connection.isRetriable(error)) throw error;
        System.err.println(address + ": " + error.getMessage());
        Connection.backOff(failures++);
        next++;
      }
    }
    return null;
  }

  private boolean isBusy() {
    return !running.isEmpty() || !unanswered.isEmpty();
  }

  /** Runs one stream until it has been drained, for a stop or a renewal. */
  private void serve() throws Exception {
    var started = awaitStart();
    long renewalNanos = started.getRecordLockDurationMs() * 1_000_000L / 3, renewedAt = System.nanoTime();
    boolean isDraining = false;
    while (!isDraining || isBusy()) {
      var response = link.receive();
      if (response != null && response.hasAcknowledged()) onAcknowledged(response.getAcknowledged());
      // Records that arrive after the drain are returned by the half-close, and do not count as delivered.
      if (response != null && !isDraining) response.getRecords().getRecordsList().forEach(entry -> begin(entry.getRecord()));
      for (var outcome = finished.poll(); outcome != null; outcome = finished.poll()) {
        running.remove(outcome.toBuilder().setType(AcknowledgeType.ACKNOWLEDGE_TYPE_RENEW).clearReason().build());
        unanswered.put(++correlationId, outcome);
        send(outcome, correlationId);
      }
      if (System.nanoTime() - renewedAt >= renewalNanos) {
        renewedAt = System.nanoTime();
        for (var renewal : running) send(renewal, 0);
      }
      if (!isDraining && (Shutdown.isRequested || link.needsRenewal())) {
        isDraining = true;
        link.send(DRAIN);
      }
    }
    link.halfClose();
    try {
      while (true) link.receive();
    } catch (StatusRuntimeException ended) {
      // Everything is acknowledged, so it does not matter how the stream ends.
    }
  }

  private ShareStarted awaitStart() throws Exception {
    var response = link.receive();
    while (response == null || !response.hasStarted()) response = link.receive();
    failures = 0;
    // If this stream breaks, the next one has its records released at once.
    start.setReplacesMemberId(response.getStarted().getMemberId());
    // The locks of an earlier stream have ended. Only ACCEPT is valid without one.
    unanswered.values().removeIf(entry -> entry.getType() != AcknowledgeType.ACKNOWLEDGE_TYPE_ACCEPT);
    unanswered.forEach((id, outcome) -> send(outcome, id));
    return response.getStarted();
  }

  private void begin(ConsumedRecord record) {
    var renewal = ShareAcknowledge.newBuilder().setTopic(record.getTopic()).setPartition(record.getPartition())
        .addOffsets(record.getOffset()).setType(AcknowledgeType.ACKNOWLEDGE_TYPE_RENEW).build();
    if (!running.add(renewal)) return; // Delivered again after a broken stream, while its handler is still running.
    pool.execute(() -> {
      var outcome = renewal.toBuilder().setType(AcknowledgeType.ACKNOWLEDGE_TYPE_RELEASE);
      try {
        process(record);
        outcome.setType(AcknowledgeType.ACKNOWLEDGE_TYPE_ACCEPT);
      } catch (RuntimeException error) {
        outcome.setReason(error.toString());
      } finally {
        finished.add(outcome.build());
        link.wake();
      }
    });
  }

  private void onAcknowledged(ShareAcknowledged response) {
    if (unanswered.remove(response.getCorrelationId()) != null && response.hasError()) {
      System.err.println("a record may be processed again: " + response.getError().getMessage());
    }
  }

  private void send(ShareAcknowledge outcome, long id) {
    link.send(ShareConsumeRequest.newBuilder().setAcknowledge(outcome.toBuilder().setCorrelationId(id)).build());
  }
}
