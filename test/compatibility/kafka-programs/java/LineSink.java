/**
 * A sink connector for Kafka Connect: appends each value as a line to a file of its task. Settings: directory, topics.
 */
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.sink.SinkConnector;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.sink.SinkTask;

public class LineSink extends SinkConnector {
  private Map<String, String> settings;

  @Override public void start(Map<String, String> given) { settings = given; }
  @Override public Class<? extends Task> taskClass() { return Lines.class; }
  @Override public List<Map<String, String>> taskConfigs(int most) {
    var tasks = new ArrayList<Map<String, String>>();
    for (int at = 0; at < most; at++) {
      var own = new HashMap<>(settings);
      own.put("number", String.valueOf(at));
      tasks.add(own);
    }
    return tasks;
  }
  @Override public void stop() {}
  @Override public ConfigDef config() {
    return new ConfigDef().define("directory", ConfigDef.Type.STRING, ConfigDef.Importance.HIGH, "where the files go");
  }
  @Override public String version() { return "1"; }

  public static class Lines extends SinkTask {
    private Path file;

    @Override public void start(Map<String, String> settings) {
      file = Path.of(settings.get("directory"), "task-" + settings.get("number"));
    }

    @Override public void put(Collection<SinkRecord> records) {
      if (records.isEmpty()) return;
      var text = new StringBuilder();
      for (var record : records) text.append(record.value()).append('\n');
      try {
        Files.write(file, text.toString().getBytes(StandardCharsets.UTF_8), StandardOpenOption.CREATE, StandardOpenOption.APPEND);
      } catch (java.io.IOException error) {
        throw new java.io.UncheckedIOException(error);
      }
    }

    @Override public void stop() {}
    @Override public String version() { return "1"; }
  }
}
