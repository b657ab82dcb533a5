import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serde;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KeyValue;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.Topology;
import org.apache.kafka.streams.TopologyTestDriver;
import org.apache.kafka.streams.kstream.*;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.processor.StateStore;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.SessionStore;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.state.WindowStore;
import org.apache.kafka.streams.test.TestRecord;

/**
 * Reads one case a line (see test/compatibility/streams/cases.ts), runs it through Kafka's TopologyTestDriver, and
 * prints a line with what each output topic got, or with the error.
 */
public final class Oracle {
  private static final ObjectMapper JSON = new ObjectMapper();
  private static final Serde<String> TEXT = Serdes.String();

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var state = Files.createTempDirectory("streams-oracle");
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      ObjectNode answer = JSON.createObjectNode();
      try {
        run(JSON.readTree(line), state, answer);
      } catch (Exception error) {
        Throwable cause = error;
        while (cause.getCause() != null) cause = cause.getCause();
        answer.removeAll();
        answer.put("error", cause.getClass().getSimpleName() + ": " + cause.getMessage());
      }
      System.out.println(JSON.writeValueAsString(answer));
      System.out.flush();
    }
  }

  private static void run(JsonNode test, Path state, ObjectNode answer) {
    var builder = new StreamsBuilder();
    List<Object> made = new ArrayList<>();
    for (JsonNode step : test.get("steps")) made.add(make(builder, step, made));
    var settings = new Properties();
    settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "oracle");
    settings.put(StreamsConfig.BOOTSTRAP_SERVERS_CONFIG, "unused:1");
    settings.put(StreamsConfig.STATE_DIR_CONFIG, state.toString());
    settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, TEXT.getClass());
    settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, TEXT.getClass());
    settings.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
    // Without this, results of left joins leave in a rhythm of the wall clock.
    settings.put("__emit.interval.ms.kstreams.outer.join.spurious.results.fix__", 0L);
    settings.put("__emit.interval.ms.kstreams.windowed.aggregation__", 0L);
    if (test.path("isOptimized").asBoolean()) {
      var both = StreamsConfig.REUSE_KTABLE_SOURCE_TOPICS + "," + StreamsConfig.MERGE_REPARTITION_TOPICS;
      settings.put(StreamsConfig.TOPOLOGY_OPTIMIZATION_CONFIG, both);
    }
    Topology topology = builder.build(settings);
    if (test.path("describe").asBoolean()) answer.put("description", topology.describe().toString());
    try (var driver = new TopologyTestDriver(topology, settings, Instant.EPOCH)) {
      for (JsonNode record : test.get("records")) {
        var topic = driver.createInputTopic(record.get(0).asText(), TEXT.serializer(), TEXT.serializer());
        topic.pipeInput(text(record.get(1)), text(record.get(2)), record.get(3).asLong());
      }
      var outputs = answer.putObject("outputs");
      for (JsonNode name : test.get("outputs")) {
        var rows = outputs.putArray(name.asText());
        var topic = driver.createOutputTopic(name.asText(), TEXT.deserializer(), TEXT.deserializer());
        for (TestRecord<String, String> record : topic.readRecordsToList()) {
          ArrayNode row = rows.addArray();
          row.add(record.key()).add(record.value()).add(record.timestamp());
        }
      }
      if (!test.has("reads")) return;
      var reads = answer.putArray("reads");
      for (JsonNode read : test.get("reads")) readStore(driver, read, reads.addArray());
    }
  }

  private static void readStore(TopologyTestDriver driver, JsonNode read, ArrayNode rows) {
    String store = read.get("store").asText();
    boolean isBackward = read.get("isBackward").asBoolean();
    String key = read.has("key") ? read.get("key").asText() : null;
    long from = read.get("from").asLong();
    long to = read.get("to").asLong();
    switch (read.get("kind").asText()) {
      case "key-value": {
        KeyValueStore<String, String> values = driver.getKeyValueStore(store);
        try (var found = key == null ? (isBackward ? values.reverseAll() : values.all())
            : isBackward ? values.reverseRange(key, "y") : values.range(key, "y")) {
          found.forEachRemaining(entry -> rows.addArray().add(entry.key).add(entry.value));
        }
        break;
      }
      case "session": {
        SessionStore<String, String> sessions = driver.getSessionStore(store);
        try (var found = isBackward ? sessions.backwardFindSessions(key, from, to) : sessions.findSessions(key, from, to)) {
          found.forEachRemaining(entry -> rows.addArray()
              .add(entry.key.key() + "@" + entry.key.window().start() + "/" + entry.key.window().end()).add(entry.value));
        }
        break;
      }
      default: {
        WindowStore<String, String> windows = driver.getWindowStore(store);
        if (key != null) {
          try (var found = isBackward ? windows.backwardFetch(key, from, to) : windows.fetch(key, from, to)) {
            found.forEachRemaining(entry -> rows.addArray().add(key + "@" + entry.key).add(entry.value));
          }
          return;
        }
        List<KeyValue<Windowed<String>, String>> all = new ArrayList<>();
        try (var found = isBackward ? windows.backwardFetchAll(from, to) : windows.fetchAll(from, to)) {
          found.forEachRemaining(all::add);
        }
        // Reads of every key promise an order within each key only.
        all.sort(Comparator.comparing(entry -> entry.key.key()));
        for (var entry : all) rows.addArray().add(entry.key.key() + "@" + entry.key.window().start()).add(entry.value);
      }
    }
  }

  /** Under a name, where the case reads the store. */
  private static <S extends StateStore> Materialized<String, String, S> kept(JsonNode step) {
    Materialized<String, String, S> made = step.has("store") ? Materialized.as(step.get("store").asText()) : Materialized.with(TEXT, TEXT);
    if (step.has("retention")) made = made.withRetention(Duration.ofMillis(step.get("retention").asLong()));
    return made.withKeySerde(TEXT).withValueSerde(TEXT);
  }

  private static String text(JsonNode node) {
    return node.isNull() ? null : node.asText();
  }

  @SuppressWarnings("unchecked")
  private static KStream<String, String> stream(List<Object> made, JsonNode step, String of) {
    return (KStream<String, String>) made.get(step.get(of).asInt());
  }

  @SuppressWarnings("unchecked")
  private static KTable<String, String> table(List<Object> made, JsonNode step, String of) {
    return (KTable<String, String>) made.get(step.get(of).asInt());
  }

  /** A store of its own, which a table has only where it is named. */
  private static Materialized<String, String, KeyValueStore<Bytes, byte[]>> stored(List<Object> made) {
    return Materialized.<String, String, KeyValueStore<Bytes, byte[]>>as("s" + made.size()).withKeySerde(TEXT).withValueSerde(TEXT);
  }

  private static String join(String a, String b) {
    return "(" + a + "," + b + ")";
  }

  private static String first(String value) {
    return value == null || value.isEmpty() ? null : value.substring(0, 1);
  }

  private static boolean isEven(String value) {
    return value != null && value.length() % 2 == 0;
  }

  /** What an aggregation of text does: adds at most 40 characters. */
  private static String add(String aggregate, String value) {
    String sum = aggregate + value;
    return sum.length() > 40 ? sum.substring(sum.length() - 40) : sum;
  }

  private static Object make(StreamsBuilder builder, JsonNode step, List<Object> made) {
    switch (step.get("op").asText()) {
      case "stream": return builder.stream(step.get("topic").asText(), Consumed.with(TEXT, TEXT));
      case "table":
        if (!step.has("history")) return builder.table(step.get("topic").asText(), Consumed.with(TEXT, TEXT));
        var versions = Stores.persistentVersionedKeyValueStore("s" + made.size(), Duration.ofMillis(step.get("history").asLong()));
        return builder.table(step.get("topic").asText(), Consumed.with(TEXT, TEXT),
            Materialized.<String, String>as(versions).withKeySerde(TEXT).withValueSerde(TEXT));
      case "globalTable": return builder.globalTable(step.get("topic").asText(), Consumed.with(TEXT, TEXT));
      case "filter": return stream(made, step, "from").filter((key, value) -> isEven(value));
      case "filterNot": return stream(made, step, "from").filterNot((key, value) -> isEven(value));
      case "mapValues": return stream(made, step, "from").mapValues(value -> value == null ? "nil" : value + "'");
      case "mapNull": return stream(made, step, "from").mapValues(value -> isEven(value) ? value : null);
      case "map": return stream(made, step, "from").map((key, value) -> KeyValue.pair(first(value), key + ":" + value));
      case "selectKey": return stream(made, step, "from").selectKey((key, value) -> first(value));
      case "flatMapValues":
        return stream(made, step, "from").flatMapValues(value -> value == null ? List.of() : Arrays.asList(value, value + value));
      case "merge": return stream(made, step, "from").merge(stream(made, step, "other"));
      case "branch":
        var branches = stream(made, step, "from").split(Named.as("b" + made.size() + "-"))
            .branch((key, value) -> isEven(value), Branched.as("even")).defaultBranch(Branched.as("odd"));
        return branches.get("b" + made.size() + "-" + step.get("take").asText());
      case "repartition": return stream(made, step, "from").repartition(Repartitioned.with(TEXT, TEXT));
      case "toTable": return stream(made, step, "from").toTable(Materialized.with(TEXT, TEXT));
      case "to":
        stream(made, step, "from").to(step.get("topic").asText(), Produced.with(TEXT, TEXT));
        return null;
      case "aggregate": return aggregate(stream(made, step, "from").groupByKey(Grouped.with(TEXT, TEXT)), step);
      case "windows": return windows(stream(made, step, "from").groupByKey(Grouped.with(TEXT, TEXT)), step);
      case "joinStreams": return joinStreams(stream(made, step, "from"), stream(made, step, "other"), step);
      case "joinTable": {
        var joined = Joined.with(TEXT, TEXT, TEXT);
        if (step.has("grace")) joined = joined.withGracePeriod(Duration.ofMillis(step.get("grace").asLong()));
        var from = stream(made, step, "from");
        var other = table(made, step, "other");
        return step.get("kind").asText().equals("left") ? from.leftJoin(other, Oracle::join, joined) : from.join(other, Oracle::join, joined);
      }
      case "joinGlobal": {
        @SuppressWarnings("unchecked")
        var other = (GlobalKTable<String, String>) made.get(step.get("other").asInt());
        var from = stream(made, step, "from");
        KeyValueMapper<String, String, String> keyOf = (key, value) -> first(value);
        return step.get("kind").asText().equals("left") ? from.leftJoin(other, keyOf, Oracle::join) : from.join(other, keyOf, Oracle::join);
      }
      case "toStream": return table(made, step, "from").toStream();
      case "tableFilter": return table(made, step, "from").filter((key, value) -> isEven(value));
      case "tableMapValues": return table(made, step, "from").mapValues(value -> value + "'");
      case "tableMapNull": return table(made, step, "from").mapValues(value -> isEven(value) ? value : null);
      case "suppress": {
        var limit = Suppressed.BufferConfig.maxRecords(step.has("most") ? step.get("most").asLong() : Long.MAX_VALUE);
        return table(made, step, "from").suppress(Suppressed.untilTimeLimit(Duration.ofMillis(step.get("wait").asLong()), limit));
      }
      case "tableFilterStored":
        return table(made, step, "from").filter((key, value) -> isEven(value), stored(made));
      case "regroup": {
        var grouped = table(made, step, "from").groupBy((key, value) -> KeyValue.pair(first(value), value), Grouped.with(TEXT, TEXT));
        if (step.get("how").asText().equals("count")) return grouped.count().mapValues(String::valueOf, Materialized.with(TEXT, TEXT));
        return grouped.reduce((sum, value) -> add(sum, "+" + value), (sum, value) -> add(sum, "-" + value), Materialized.with(TEXT, TEXT));
      }
      case "joinTables": {
        var from = table(made, step, "from");
        var other = table(made, step, "other");
        if (step.get("stored").asBoolean()) {
          return switch (step.get("kind").asText()) {
            case "left" -> from.leftJoin(other, Oracle::join, stored(made));
            case "outer" -> from.outerJoin(other, Oracle::join, stored(made));
            default -> from.join(other, Oracle::join, stored(made));
          };
        }
        return switch (step.get("kind").asText()) {
          case "left" -> from.leftJoin(other, Oracle::join);
          case "outer" -> from.outerJoin(other, Oracle::join);
          default -> from.join(other, Oracle::join);
        };
      }
      case "joinForeign": {
        var from = table(made, step, "from");
        var other = table(made, step, "other");
        boolean isLeft = step.get("kind").asText().equals("left");
        java.util.function.Function<String, String> keyOf = Oracle::first;
        if (step.get("stored").asBoolean())
          return isLeft ? from.leftJoin(other, keyOf, Oracle::join, stored(made)) : from.join(other, keyOf, Oracle::join, stored(made));
        return isLeft ? from.leftJoin(other, keyOf, Oracle::join) : from.join(other, keyOf, Oracle::join);
      }
      case "cogroup": return cogroup(stream(made, step, "from"), stream(made, step, "other"), step);
      default: throw new IllegalArgumentException(step.get("op").asText());
    }
  }

  private static KTable<String, String> aggregate(KGroupedStream<String, String> grouped, JsonNode step) {
    return switch (step.get("how").asText()) {
      case "count" -> grouped.count().mapValues(String::valueOf, Materialized.with(TEXT, TEXT));
      case "reduce" -> grouped.reduce(Oracle::add, kept(step));
      default -> grouped.aggregate(() -> "<", (key, value, sum) -> add(sum, value), kept(step));
    };
  }

  private static KStream<String, String> cogroup(KStream<String, String> from, KStream<String, String> other, JsonNode step) {
    CogroupedKStream<String, String> both = from.groupByKey(Grouped.with(TEXT, TEXT)).<String>cogroup((key, value, sum) -> add(sum, value))
        .cogroup(other.groupByKey(Grouped.with(TEXT, TEXT)), (key, value, sum) -> add(sum, value + "!"));
    Initializer<String> start = () -> "<";
    KTable<Windowed<String>, String> table;
    switch (step.get("kind").asText()) {
      case "plain": return both.aggregate(start, Materialized.with(TEXT, TEXT)).toStream();
      case "session":
        table = both.windowedBy(SessionWindows.ofInactivityGapAndGrace(Duration.ofMillis(step.get("size").asLong()), Duration.ofMillis(step.get("grace").asLong())))
            .aggregate(start, (key, a, b) -> add(a, b), Materialized.with(TEXT, TEXT));
        break;
      default:
        table = both.windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMillis(step.get("size").asLong()), Duration.ofMillis(step.get("grace").asLong())))
            .aggregate(start, Materialized.with(TEXT, TEXT));
    }
    return table.toStream((windowed, value) -> windowed.key() + "@" + windowed.window().start() + "/" + windowed.window().end());
  }

  private static KStream<String, String> windows(KGroupedStream<String, String> grouped, JsonNode step) {
    Duration size = Duration.ofMillis(step.get("size").asLong());
    Duration grace = Duration.ofMillis(step.get("grace").asLong());
    var emit = step.path("emit").asText().equals("close") ? EmitStrategy.onWindowClose() : EmitStrategy.onWindowUpdate();
    boolean isReduced = step.get("how").asText().equals("reduce");
    KTable<Windowed<String>, String> table;
    switch (step.get("kind").asText()) {
      case "session": {
        var windowed = grouped.windowedBy(SessionWindows.ofInactivityGapAndGrace(size, grace)).emitStrategy(emit);
        table = isReduced ? windowed.reduce(Oracle::add, kept(step))
            : windowed.aggregate(() -> "<", (key, value, sum) -> add(sum, value), (key, a, b) -> add(a, b), kept(step));
        break;
      }
      case "sliding": {
        var windowed = grouped.windowedBy(SlidingWindows.ofTimeDifferenceAndGrace(size, grace)).emitStrategy(emit);
        table = isReduced ? windowed.reduce(Oracle::add, kept(step))
            : windowed.aggregate(() -> "<", (key, value, sum) -> add(sum, value), kept(step));
        break;
      }
      case "unlimited": {
        var windowed = grouped.windowedBy(UnlimitedWindows.of().startOn(Instant.ofEpochMilli(size.toMillis())));
        table = isReduced ? windowed.reduce(Oracle::add, kept(step))
            : windowed.aggregate(() -> "<", (key, value, sum) -> add(sum, value), kept(step));
        return table.toStream((key, value) -> key.key() + "@" + key.window().start());
      }
      default: {
        var windows = TimeWindows.ofSizeAndGrace(size, grace).advanceBy(Duration.ofMillis(step.get("advance").asLong()));
        var windowed = grouped.windowedBy(windows).emitStrategy(emit);
        table = isReduced ? windowed.reduce(Oracle::add, kept(step))
            : windowed.aggregate(() -> "<", (key, value, sum) -> add(sum, value), kept(step));
      }
    }
    if (step.path("suppress").asBoolean()) table = table.suppress(Suppressed.untilWindowCloses(Suppressed.BufferConfig.unbounded()));
    return table.toStream((windowed, value) -> windowed.key() + "@" + windowed.window().start() + "/" + windowed.window().end());
  }

  private static KStream<String, String> joinStreams(KStream<String, String> from, KStream<String, String> other, JsonNode step) {
    var windows = JoinWindows.ofTimeDifferenceAndGrace(Duration.ZERO, Duration.ofMillis(step.get("grace").asLong()))
        .after(Duration.ofMillis(step.get("after").asLong())).before(Duration.ofMillis(step.get("before").asLong()));
    var joined = StreamJoined.with(TEXT, TEXT, TEXT);
    return switch (step.get("kind").asText()) {
      case "left" -> from.leftJoin(other, Oracle::join, windows, joined);
      case "outer" -> from.outerJoin(other, Oracle::join, windows, joined);
      default -> from.join(other, Oracle::join, windows, joined);
    };
  }
}
