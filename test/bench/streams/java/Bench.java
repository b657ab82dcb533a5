/**
 * The Kafka side of test/bench/streams: `Bench BOOTSTRAP RECORDS STATE-DIR`; see ../workloads.ts for what runs. Prints
 * a line of JSON.
 */
import java.time.Duration;
import java.util.*;
import java.util.stream.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

public class Bench {
  static final int PARTITIONS = 4;
  static final int KEYS = 10_000;
  static final Serde<String> TEXT = Serdes.String();

  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    int records = Integer.parseInt(args[1]);
    var settings = Map.<String, Object>of("bootstrap.servers", bootstrap);
    var results = new ArrayList<String>();
    try (var admin = Admin.create(settings)) {
      var topics = List.of("left", "right", "out-map", "out-count", "out-join");
      admin.createTopics(topics.stream().map(name -> new NewTopic(name, PARTITIONS, (short) 1)).toList()).all().get();
      write(bootstrap, records);
      for (var kind : List.of("map", "count", "join")) {
        var builder = new StreamsBuilder();
        var left = builder.stream("left", Consumed.with(TEXT, TEXT));
        switch (kind) {
          case "map" -> left.mapValues(value -> value.toUpperCase()).to("out-map", Produced.with(TEXT, TEXT));
          case "count" -> left.groupByKey().count().toStream().to("out-count", Produced.with(TEXT, Serdes.Long()));
          default -> left.join(builder.stream("right", Consumed.with(TEXT, TEXT)), (a, b) -> a + b,
              JoinWindows.ofTimeDifferenceAndGrace(Duration.ofMillis(500), Duration.ofMillis(500)),
              StreamJoined.with(TEXT, TEXT, TEXT)).to("out-join", Produced.with(TEXT, TEXT));
        }
        var config = new Properties();
        config.put("application.id", "bench-" + kind);
        config.put("bootstrap.servers", bootstrap);
        config.put("state.dir", args[2]);
        config.put("num.stream.threads", "1");
        config.put("statestore.cache.max.bytes", "0");
        config.put("auto.offset.reset", "earliest");
        try (var streams = new KafkaStreams(builder.build(), config)) {
          streams.start();
          results.add("\"" + kind + "\":" + rate(admin, "out-" + kind, records));
        }
      }
    }
    System.out.println("{" + String.join(",", results) + "}");
    System.exit(0);
  }

  static void write(String bootstrap, int records) throws Exception {
    var value = "v".repeat(100);
    var settings = Map.<String, Object>of("bootstrap.servers", bootstrap, "linger.ms", 20, "batch.size", 65536);
    try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      long begin = System.currentTimeMillis() - records;
      for (int at = 0; at < records; at++) {
        for (var topic : List.of("left", "right")) producer.send(new ProducerRecord<>(topic, null, begin + at, "k" + at % KEYS, value));
      }
    }
  }

  /** Records per second, from the first observed output to the last. */
  static long rate(Admin admin, String topic, int records) throws Exception {
    var partitions = IntStream.range(0, PARTITIONS).boxed().collect(Collectors.toMap(p -> new TopicPartition(topic, p), p -> OffsetSpec.latest()));
    long first = 0, firstAt = 0;
    while (true) {
      long end = admin.listOffsets(partitions).all().get().values().stream().mapToLong(ListOffsetsResult.ListOffsetsResultInfo::offset).sum();
      if (first == 0 && end > 0) { first = end; firstAt = System.nanoTime(); }
      if (end >= records) return Math.round((end - first) * 1e9 / (System.nanoTime() - firstAt));
      Thread.sleep(20);
    }
  }
}
