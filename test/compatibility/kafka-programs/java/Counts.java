/**
 * `Counts BOOTSTRAP APPLICATION GUARANTEE STATE-DIR [PROTOCOL]`: counts the values of APPLICATION-in, and writes each
 * count to APPLICATION-out.
 */
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Grouped;
import org.apache.kafka.streams.kstream.Produced;

public class Counts {
  public static void main(String[] args) {
    var text = Serdes.String();
    var builder = new StreamsBuilder();
    // By value, and so through a repartition topic.
    builder.stream(args[1] + "-in", Consumed.with(text, text))
        .groupBy((key, value) -> value, Grouped.with(text, text))
        .count()
        .toStream()
        .mapValues(String::valueOf)
        .to(args[1] + "-out", Produced.with(text, text));
    var config = new Properties();
    config.put("bootstrap.servers", args[0]);
    config.put("application.id", args[1]);
    config.put("processing.guarantee", args[2]);
    config.put("state.dir", args[3]);
    config.put("auto.offset.reset", "earliest");
    // Long enough that a killed instance has not committed all that it has done.
    config.put("commit.interval.ms", 1000);
    config.put("statestore.cache.max.bytes", 0);
    if (args.length > 4 && args[4].equals("streams")) {
      // The brokers set the session timeout.
      config.put("group.protocol", "streams");
    } else {
      config.put("session.timeout.ms", 6000);
      config.put("heartbeat.interval.ms", 1000);
    }
    var streams = new KafkaStreams(builder.build(), config);
    streams.setStateListener((now, before) -> System.out.println(now));
    streams.setUncaughtExceptionHandler(error -> {
      error.printStackTrace();
      return StreamThreadExceptionResponse.SHUTDOWN_APPLICATION;
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
