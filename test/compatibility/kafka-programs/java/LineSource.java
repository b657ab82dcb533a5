/** A source connector for Kafka Connect: the lines of a file, each once. Settings: file, topic. */
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

public class LineSource extends SourceConnector {
  static final ConfigDef SETTINGS = new ConfigDef()
      .define("file", ConfigDef.Type.STRING, ConfigDef.Importance.HIGH, "where the lines are")
      .define("topic", ConfigDef.Type.STRING, ConfigDef.Importance.HIGH, "where they go");
  private Map<String, String> settings;

  @Override public void start(Map<String, String> given) { settings = given; }
  @Override public Class<? extends Task> taskClass() { return Lines.class; }
  @Override public List<Map<String, String>> taskConfigs(int most) { return List.of(settings); }
  @Override public void stop() {}
  @Override public ConfigDef config() { return SETTINGS; }
  @Override public String version() { return "1"; }

  public static class Lines extends SourceTask {
    private Path file;
    private String topic;
    private long next;

    @Override public void start(Map<String, String> settings) {
      file = Path.of(settings.get("file"));
      topic = settings.get("topic");
      var offset = context.offsetStorageReader().offset(Map.of("file", file.toString()));
      next = offset == null ? 0 : (Long) offset.get("line");
    }

    @Override public List<SourceRecord> poll() throws InterruptedException {
      List<String> lines;
      try {
        lines = Files.readAllLines(file);
      } catch (java.io.IOException error) {
        throw new java.io.UncheckedIOException(error);
      }
      var records = new ArrayList<SourceRecord>();
      for (; next < lines.size() && records.size() < 50; next++) {
        var line = lines.get((int) next);
        records.add(new SourceRecord(Map.of("file", file.toString()), Map.of("line", next + 1), topic, Schema.STRING_SCHEMA, line));
      }
      Thread.sleep(20);
      return records;
    }

    @Override public void stop() {}
    @Override public String version() { return "1"; }
  }
}
