import com.google.protobuf.ByteString;
import io.barnabas.v1.*;
import io.barnabas.v1.Record;
import io.grpc.*;
import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import java.util.concurrent.TimeUnit;

/**
 * Writes each line of the standard input as one record, exactly once. Exits with status 1 if that fails.
 *
 * <pre>java -cp target/group.jar Producer HOST:PORT[,HOST:PORT...] TOPIC &lt; lines.txt</pre>
 */
public class Producer {
  /** A request stays below nginx's default limit of 1 MiB, unless a single record is larger. */
  private static final int BATCH_BYTES = 900_000;
  /** The cluster remembers a request id for 10 minutes. A later retry could write a duplicate. */
  private static final long DELIVERY_NANOS = TimeUnit.MINUTES.toNanos(2);

  private final List<ManagedChannel> channels = new ArrayList<>();
  private final RecordList.Builder batch = RecordList.newBuilder();
  private final String topic;
  private int current, bytes;

  Producer(String[] addresses, String topic) throws IOException {
    for (var address : addresses) channels.add(Connection.to(address).build());
    this.topic = topic;
  }

  public static void main(String[] arguments) throws Exception {
    var producer = new Producer(arguments[0].split(","), arguments[1]);
    try (var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))) {
      for (var line = lines.readLine(); line != null; line = lines.readLine()) {
        producer.add(Record.newBuilder().setValue(ByteString.copyFromUtf8(line)).build());
        if (!lines.ready()) producer.flush();
      }
      producer.flush();
    } finally {
      producer.channels.forEach(ManagedChannel::shutdownNow);
    }
  }

  void add(Record record) throws Exception {
    int size = record.getSerializedSize() + 32;
    if (bytes + size > BATCH_BYTES) flush();
    batch.addRecords(record);
    bytes += size;
  }

  /** Sends the batch and waits. One request at a time preserves the order, and every retry is the identical request. */
  void flush() throws Exception {
    if (batch.getRecordsCount() == 0) return;
    var request = ProduceRequest.newBuilder().setRequestId(UUID.randomUUID().toString()).setTimeoutMs(8_000)
        .addEntries(ProduceEntry.newBuilder().setTopic(topic).setRecords(batch)).build();
    long began = System.nanoTime();
    for (int failures = 0; ; failures++) {
      var problem = attempt(request);
      if (problem.isEmpty()) break;
      if (System.nanoTime() - began > DELIVERY_NANOS) throw new IOException("The records may not be written: " + problem.get());
      System.err.println("retrying: " + problem.get());
      current = (current + 1) % channels.size();
      Connection.backOff(failures);
    }
    batch.clear();
    bytes = 0;
  }

  /** Returns the reason if the request must be repeated, and throws if that would not help. */
  private Optional<String> attempt(ProduceRequest request) throws IOException {
    try {
      var log = LogServiceGrpc.newBlockingStub(channels.get(current)).withDeadlineAfter(10, TimeUnit.SECONDS);
      var errors = log.produce(request).getResultsList().stream().filter(entry -> entry.hasError()).map(entry -> entry.getError()).toList();
      for (var error : errors) if (!error.getRetriable()) throw new IOException(error.getMessage());
      return errors.stream().map(error -> error.getMessage()).findFirst();
    } catch (StatusRuntimeException error) {
      if (!Connection.isRetriable(error)) throw error;
      return Optional.of(error.getMessage());
    }
  }
}
