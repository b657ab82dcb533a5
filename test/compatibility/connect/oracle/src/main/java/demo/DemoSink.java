package demo;
import java.util.*;
import org.apache.kafka.common.config.*;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.sink.*;
public class DemoSink extends SinkConnector {
  Map<String, String> props;
  public String version() { return "1.0"; }
  public void start(Map<String, String> p) { props = p; }
  public Class<? extends Task> taskClass() { return DemoTask.class; }
  public List<Map<String, String>> taskConfigs(int max) { List<Map<String, String>> l = new ArrayList<>(); for (int i = 0; i < max; i++) l.add(props); return l; }
  public void stop() {}
  public ConfigDef config() { return new ConfigDef().define("target", ConfigDef.Type.STRING, ConfigDef.NO_DEFAULT_VALUE, ConfigDef.Importance.HIGH, "Where to."); }
  public static class DemoTask extends SinkTask {
    public String version() { return "1.0"; }
    public void start(Map<String, String> p) {}
    public void put(Collection<SinkRecord> r) {}
    public void stop() {}
  }
}
