import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * A member whose offsets go back and forth, committed by itself and in the transactions of one producer after the
 * other. Arguments: bootstrap servers, topic, group protocol. Prints for each commit the offset, and the one that the
 * group has then.
 */
public class Rewinds {
  public static void main(String[] args) {
    var group = args[1] + "-" + args[2];
    var place = new TopicPartition(args[1], 0);
    Map<String, Object> config = Map.of(
        "bootstrap.servers", args[0], "group.id", group, "group.protocol", args[2], "enable.auto.commit", false);
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(args[1]));
      while (consumer.assignment().isEmpty()) consumer.poll(Duration.ofMillis(100));
      // A request for offsets that poll has left open would answer the first call of committed, with what was there
      // before.
      consumer.position(place);
      for (long[] offsets : new long[][] {{50, 10}, {20, 30}, {5, 6}}) {
        Map<String, Object> own = Map.of("bootstrap.servers", args[0], "transactional.id", group);
        try (var producer = new KafkaProducer<>(own, new StringSerializer(), new StringSerializer())) {
          producer.initTransactions();
          for (long offset : offsets) {
            producer.beginTransaction();
            producer.sendOffsetsToTransaction(Map.of(place, new OffsetAndMetadata(offset)), consumer.groupMetadata());
            producer.commitTransaction();
            tell(consumer, place, offset);
          }
        }
      }
      for (long offset : new long[] {3, 40, 2}) {
        consumer.commitSync(Map.of(place, new OffsetAndMetadata(offset)));
        tell(consumer, place, offset);
      }
    }
  }

  private static void tell(KafkaConsumer<?, ?> consumer, TopicPartition place, long offset) {
    System.out.println(offset + " " + consumer.committed(Set.of(place)).get(place).offset());
  }
}
