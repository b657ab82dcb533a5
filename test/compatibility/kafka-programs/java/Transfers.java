/**
 * `Transfers BOOTSTRAP TOPIC TRANSACTIONS`: writes N transactions of ten records, pausing in the middle of each. Prints
 * each commit, and exits at the first transaction that fails.
 */
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class Transfers {
  public static void main(String[] args) throws Exception {
    var config = Map.<String, Object>of("bootstrap.servers", args[0], "transactional.id", args[1]);
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      for (int count = 0; count < Integer.parseInt(args[2]); count++) {
        producer.beginTransaction();
        for (int at = 0; at < 10; at++) {
          producer.send(new ProducerRecord<>(args[1], null, count + "/" + at));
          if (at == 5) {
            producer.flush();
            Thread.sleep(100);
          }
        }
        producer.commitTransaction();
        System.out.println("=" + count);
      }
      System.out.println("DONE");
    } catch (RuntimeException error) {
      System.out.println("#" + error);
    }
  }
}
