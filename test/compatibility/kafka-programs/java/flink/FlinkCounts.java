/**
 * `FlinkCounts BOOTSTRAP INPUT OUTPUT CHECKPOINTS HOLD [RESTORE]`: a Flink job on an embedded cluster. For each record
 * `KEY:N` it writes `KEY:N:COUNT` exactly once, where COUNT comes from keyed state. RESTORE is the checkpoint to start
 * from.
 *
 * Once the file HOLD exists, subtask 0 prints `HOLDING` and blocks instead of committing its next transaction. A kill
 * then leaves a completed checkpoint with a transaction that only the restored job can commit.
 */
import java.io.File;
import java.io.IOException;
import java.util.Collection;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.connector.sink2.*;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.io.SimpleVersionedSerializer;
import org.apache.flink.streaming.api.connector.sink2.CommittableMessage;
import org.apache.flink.streaming.api.connector.sink2.SupportsPostCommitTopology;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkCounts {
  public static void main(String[] args) throws Exception {
    var config = new Configuration();
    for (var key : new String[] {"rest.address", "rest.bind-address", "jobmanager.rpc.address", "jobmanager.bind-host",
        "taskmanager.host", "taskmanager.bind-host"}) config.setString(key, "127.0.0.1");
    config.setString("rest.bind-port", "0");
    config.setString("io.tmp.dirs", args[3]);
    config.setString("execution.checkpointing.interval", "1 s");
    config.setString("execution.checkpointing.dir", new File(args[3]).toURI().toString());
    config.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
    // A restart would hide an error that the Kafka client should have survived.
    config.setString("restart-strategy.type", "none");
    if (args.length > 5) config.setString("execution.state-recovery.path", new File(args[5]).toURI().toString());

    var source = KafkaSource.<String>builder()
        .setBootstrapServers(args[0])
        .setTopics(args[1])
        .setGroupId(args[1])
        .setStartingOffsets(OffsetsInitializer.earliest())
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    var sink = KafkaSink.<String>builder()
        .setBootstrapServers(args[0])
        .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
            .setTopic(args[2])
            .setKeySerializationSchema((String value) -> keyOf(value).getBytes())
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(args[2])
        // Flink's default of one hour exceeds the default transaction.max.timeout.ms, as it does on Kafka.
        .setProperty("transaction.timeout.ms", "900000")
        .build();

    var environment = StreamExecutionEnvironment.createLocalEnvironment(2, config);
    environment.fromSource(source, WatermarkStrategy.noWatermarks(), "input").uid("input")
        .keyBy(FlinkCounts::keyOf)
        .map(new Count()).uid("count")
        .sinkTo(new HoldingSink(sink, new File(args[4]))).uid("output");
    environment.execute("counts");
  }

  static String keyOf(String value) {
    return value.substring(0, value.indexOf(':'));
  }

  static class Count extends RichMapFunction<String, String> {
    private transient ValueState<Integer> state;

    @Override public void open(OpenContext context) {
      state = getRuntimeContext().getState(new ValueStateDescriptor<>("count", Integer.class));
    }

    @Override public String map(String value) throws IOException {
      int count = state.value() == null ? 1 : state.value() + 1;
      state.update(count);
      return value + ":" + count;
    }
  }

  /** Delegates everything to Flink's KafkaSink, and only adds the hold before a commit. */
  record HoldingSink(KafkaSink<String> sink, File hold) implements Sink<String>,
      SupportsWriterState<String, KafkaWriterState>, SupportsCommitter<KafkaCommittable>,
      SupportsPostCommitTopology<KafkaCommittable> {

    @Override public Committer<KafkaCommittable> createCommitter(CommitterInitContext context) {
      var committer = sink.createCommitter(context);
      boolean isFirst = context.getTaskInfo().getIndexOfThisSubtask() == 0;
      return new Committer<>() {
        @Override public void commit(Collection<CommitRequest<KafkaCommittable>> requests)
            throws IOException, InterruptedException {
          if (isFirst && !requests.isEmpty() && hold.exists()) {
            System.out.println("HOLDING");
            Thread.sleep(Long.MAX_VALUE);
          }
          committer.commit(requests);
        }

        @Override public void close() throws Exception {
          committer.close();
        }
      };
    }

    @Override public SinkWriter<String> createWriter(WriterInitContext context) throws IOException {
      return sink.createWriter(context);
    }

    @Override public StatefulSinkWriter<String, KafkaWriterState> restoreWriter(
        WriterInitContext context, Collection<KafkaWriterState> state) {
      return sink.restoreWriter(context, state);
    }

    @Override public SimpleVersionedSerializer<KafkaWriterState> getWriterStateSerializer() {
      return sink.getWriterStateSerializer();
    }

    @Override public SimpleVersionedSerializer<KafkaCommittable> getCommittableSerializer() {
      return sink.getCommittableSerializer();
    }

    @Override public void addPostCommitTopology(DataStream<CommittableMessage<KafkaCommittable>> committables) {
      sink.addPostCommitTopology(committables);
    }
  }
}
