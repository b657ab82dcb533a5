import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** Reads partition 0 of each topic. test/compatibility/gaps/clients.ts describes the arguments and output. */
public class GapReader {
  public static void main(String[] args) {
    Map<String, Object> config = Map.of("bootstrap.servers", args[0], "isolation.level", args[1], "auto.offset.reset", "none");
    var partitions = Arrays.stream(args).skip(2).map(topic -> new TopicPartition(topic, 0)).toList();
    try (var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(partitions);
      consumer.seekToBeginning(partitions);
      while (true) {
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          System.out.println("record " + record.topic() + " " + record.offset());
        }
        for (var partition : partitions) {
          System.out.println("position " + partition.topic() + " " + consumer.position(partition));
        }
      }
    }
  }
}
