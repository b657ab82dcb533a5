/**
 * `Member BOOTSTRAP GROUP TOPICS [CONFIG=VALUE …]`: a group member that prints its assignments and records, and
 * commits after each poll. TOPICS are names, or `~` and a regular expression for the coordinator.
 */
import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Member {
  public static void main(String[] args) throws InterruptedException {
    var config = new Properties();
    config.putAll(Map.of("bootstrap.servers", args[0], "group.id", args[1], "auto.offset.reset", "earliest"));
    config.putAll(Map.of("group.protocol", "consumer", "enable.auto.commit", "false"));
    for (int at = 3; at < args.length; at++) {
      var pair = args[at].split("=", 2);
      config.put(pair[0], pair[1]);
    }
    var text = new StringDeserializer();
    var consumer = new KafkaConsumer<>(config, text, text);
    var main = Thread.currentThread();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      consumer.wakeup();
      try {
        main.join();
      } catch (InterruptedException error) {
        System.out.println(error);
      }
    }));
    var told = new ConsumerRebalanceListener() {
      private void say(String sign, Collection<TopicPartition> partitions) {
        partitions.forEach(one -> System.out.println(sign + one));
      }

      @Override
      public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        say("+", partitions);
      }

      @Override
      public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        say("-", partitions);
      }

      @Override
      public void onPartitionsLost(Collection<TopicPartition> partitions) {
        say("!", partitions);
      }
    };
    if (args[2].startsWith("~")) consumer.subscribe(new SubscriptionPattern(args[2].substring(1)), told);
    else consumer.subscribe(List.of(args[2].split(",")), told);
    try {
      while (true) {
        var records = consumer.poll(Duration.ofMillis(500));
        records.forEach(record -> System.out.println("=" + record.value()));
        try {
          if (!records.isEmpty()) consumer.commitSync();
        } catch (RebalanceInProgressException error) {
          System.out.println("?" + error.getMessage());
        }
      }
    } catch (WakeupException error) {
      consumer.close();
    } catch (RuntimeException error) {
      System.out.println("#" + error.getClass().getSimpleName() + ": " + error.getMessage());
      consumer.close();
    }
  }
}
