package demo;
import java.util.*;
import org.apache.kafka.common.config.*;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.source.*;
import org.apache.kafka.connect.data.Schema;
public class DemoSource extends SourceConnector {
  static final ConfigDef DEF = new ConfigDef()
    .define("topic", ConfigDef.Type.STRING, ConfigDef.NO_DEFAULT_VALUE, ConfigDef.Importance.HIGH, "Where to write.")
    .define("password", ConfigDef.Type.PASSWORD, "", ConfigDef.Importance.MEDIUM, "A secret.")
    .define("limit", ConfigDef.Type.INT, "1000", ConfigDef.Importance.LOW, "How many.")
    .define("fail", ConfigDef.Type.BOOLEAN, "false", ConfigDef.Importance.LOW, "Fail the task.");
  Map<String, String> props;
  public String version() { return "1.0"; }
  public void start(Map<String, String> p) { props = p; }
  public Class<? extends Task> taskClass() { return DemoTask.class; }
  public List<Map<String, String>> taskConfigs(int max) { List<Map<String, String>> l = new ArrayList<>(); for (int i = 0; i < max; i++) { Map<String,String> m = new HashMap<>(props); m.put("part", "" + i); l.add(m); } return l; }
  public void stop() {}
  public ConfigDef config() { return DEF; }
  public boolean alterOffsets(Map<String, String> c, Map<Map<String, ?>, Map<String, ?>> o) { return true; }
  public static class DemoTask extends SourceTask {
    String topic, part; long at; int limit; boolean fail;
    public String version() { return "1.0"; }
    public void start(Map<String, String> p) { topic = p.get("topic"); part = p.get("part"); limit = Integer.parseInt(p.getOrDefault("limit", "1000")); fail = "true".equals(p.get("fail"));
      Map<String, Object> o = context.offsetStorageReader().offset(Map.of("part", part)); at = o == null ? 0 : ((Number) o.get("at")).longValue(); }
    public List<SourceRecord> poll() throws InterruptedException {
      if (fail) throw new RuntimeException("told to fail");
      Thread.sleep(200); if (at >= limit) return null; at++;
      return List.of(new SourceRecord(Map.of("part", part), Map.of("at", at), topic, Schema.STRING_SCHEMA, "line " + at)); }
    public void stop() {}
  }
}
