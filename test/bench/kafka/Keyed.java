// Keyed records from Kafka's Java producer to its consumer, both with default settings.
//   java -cp 'JARS/*' Keyed.java BOOTSTRAP REPLICAS WARM_UP_SECONDS SECONDS PARTITIONS:BYTES:RATE...
// RATE is in records per second; 0 sends as fast as the server acknowledges. Prints a line of JSON for each load. One
// process runs them all, because Java's compiler takes half a core during the client's first minute.
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.*;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

public class Keyed {
  static final long NANOS = 1_000_000_000L;
  /** The measured interval, in System.nanoTime(). */
  static volatile long from = Long.MAX_VALUE, until = Long.MAX_VALUE;

  static boolean isMeasured(long now) {
    return now >= from && now < until;
  }

  public static void main(String[] args) throws Exception {
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0]);
    int replicas = Integer.parseInt(args[1]), warmUp = Integer.parseInt(args[2]), seconds = Integer.parseInt(args[3]);
    for (int index = 4; index < args.length; index++) {
      int[] load = Arrays.stream(args[index].split(":")).mapToInt(Integer::parseInt).toArray();
      run(settings, "keyed-" + index, replicas, load, warmUp, seconds);
    }
  }

  static void run(Map<String, Object> settings, String topic, int replicas, int[] load, int warmUp, int seconds)
      throws Exception {
    int partitions = load[0], bytes = load[1], rate = load[2];
    Map<String, Object> group = new HashMap<>(settings);
    group.put("group.id", topic);
    group.put("auto.offset.reset", "earliest");
    try (Admin admin = Admin.create(settings)) {
      NewTopic wanted = new NewTopic(topic, partitions, (short) replicas);
      wanted.configs(Map.of("min.insync.replicas", String.valueOf(Math.min(2, replicas)), "file.delete.delay.ms", "500"));
      admin.createTopics(List.of(wanted)).all().get();
      try (var producer = newProducer(settings)) {
        for (int partition = 0; partition < partitions; partition++) {
          producer.send(new ProducerRecord<>(topic, partition, null, new byte[Long.BYTES]));
        }
      }
      long[] latencies;
      AtomicLong acknowledged = new AtomicLong();
      AtomicReference<Exception> failure = new AtomicReference<>();
      try (var consumer = new KafkaConsumer<>(group, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
        consumer.subscribe(List.of(topic));
        for (int seen = 0; seen < partitions; ) seen += consumer.poll(Duration.ofMillis(100)).count();
        from = System.nanoTime() + warmUp * NANOS;
        until = from + seconds * NANOS;
        Thread producing = new Thread(() -> produce(settings, topic, bytes, rate, acknowledged, failure));
        producing.start();
        latencies = consume(consumer);
        producing.join();
      }
      admin.deleteTopics(List.of(topic)).all().get();
      if (failure.get() != null) throw failure.get();
      if (latencies.length == 0) throw new IllegalStateException("no record was received during the measurement");
      System.out.printf(Locale.ROOT, "{\"written\":%d,\"read\":%d,\"p50\":%.2f,\"p99\":%.2f}%n",
          acknowledged.get() / seconds, latencies.length / seconds,
          latencies[latencies.length / 2] / 1e6, latencies[(int) (latencies.length * 0.99)] / 1e6);
    }
  }

  static KafkaProducer<byte[], byte[]> newProducer(Map<String, Object> settings) {
    return new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer());
  }

  /** Each value starts with the time at which it was due, so a late send counts as latency. */
  static void produce(Map<String, Object> settings, String topic, int bytes, int rate, AtomicLong acknowledged,
      AtomicReference<Exception> failure) {
    SplittableRandom random = new SplittableRandom(1);
    byte[] noise = new byte[bytes];
    random.nextBytes(noise);
    Callback count = (metadata, error) -> {
      if (error != null) failure.set(error);
      else if (isMeasured(System.nanoTime())) acknowledged.incrementAndGet();
    };
    try (var producer = newProducer(settings)) {
      for (long due = System.nanoTime(); due < until; due = rate == 0 ? System.nanoTime() : due + NANOS / rate) {
        while (rate > 0 && due > System.nanoTime()) LockSupport.parkNanos(due - System.nanoTime());
        byte[] key = ByteBuffer.allocate(Integer.BYTES).putInt(random.nextInt()).array();
        producer.send(new ProducerRecord<>(topic, key, ByteBuffer.wrap(noise.clone()).putLong(due).array()), count);
      }
    }
  }

  /** Returns the sorted latencies of the measured interval, in nanoseconds. */
  static long[] consume(KafkaConsumer<byte[], byte[]> consumer) {
    LongStream.Builder latencies = LongStream.builder();
    while (System.nanoTime() < until) {
      ConsumerRecords<byte[], byte[]> records = consumer.poll(Duration.ofMillis(100));
      long now = System.nanoTime();
      if (isMeasured(now)) for (var record : records) latencies.add(now - ByteBuffer.wrap(record.value()).getLong());
    }
    return latencies.build().sorted().toArray();
  }
}
