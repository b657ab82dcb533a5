/**
 * `Worker BOOTSTRAP GROUP TOPIC [CONFIG=VALUE …]`: a consumer of a share group. Where it acknowledges records itself
 * (`share.acknowledgement.mode=explicit`), their values say how: `reject…`, `release…` until the third delivery,
 * `renew…` when they come first, and all others accepted. A renewed record comes again with the next poll. It tells
 * `VALUE DELIVERIES` of each.
 */
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Worker {
  public static void main(String[] args) throws InterruptedException {
    var config = new Properties();
    config.putAll(Map.of("bootstrap.servers", args[0], "group.id", args[1]));
    for (int at = 3; at < args.length; at++) {
      var pair = args[at].split("=", 2);
      config.put(pair[0], pair[1]);
    }
    var isExplicit = "explicit".equals(config.get("share.acknowledgement.mode"));
    var text = new StringDeserializer();
    var consumer = new KafkaShareConsumer<>(config, text, text);
    var main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      consumer.wakeup();
      try {
        main.join();
      } catch (InterruptedException error) {
        System.out.println(error);
      }
    }));
    consumer.setAcknowledgementCommitCallback((offsets, error) -> {
      if (error != null) System.out.println("?" + error);
    });
    consumer.subscribe(List.of(args[2]));
    var renewed = new HashSet<String>();
    try {
      while (true) {
        for (var record : consumer.poll(Duration.ofMillis(500))) {
          System.out.println(record.value() + " " + record.deliveryCount().get());
          if (!isExplicit) continue;
          var isRenewed = record.value().startsWith("renew") && renewed.add(record.value());
          consumer.acknowledge(record, isRenewed ? AcknowledgeType.RENEW : typeOf(record));
        }
        consumer.commitSync().values().forEach(error -> error.ifPresent(one -> System.out.println("?" + one)));
      }
    } catch (WakeupException error) {
      consumer.close();
    } catch (RuntimeException error) {
      System.out.println("#" + error.getClass().getSimpleName() + ": " + error.getMessage());
      consumer.close();
    }
  }

  private static AcknowledgeType typeOf(ConsumerRecord<String, String> record) {
    if (record.value().startsWith("reject")) return AcknowledgeType.REJECT;
    var isReleased = record.value().startsWith("release") && record.deliveryCount().get() < 3;
    return isReleased ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT;
  }
}
