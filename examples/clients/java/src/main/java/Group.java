import io.barnabas.v1.*;
import io.grpc.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.stream.Collectors;

/**
 * A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
 *
 * <pre>java -jar target/group.jar HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]</pre>
 */
public class Group {
  private static final SubscribeRequest HEARTBEAT = SubscribeRequest.newBuilder().setHeartbeat(true).build();
  private static final SubscribeRequest ALIVE =
      SubscribeRequest.newBuilder().setAlive(SubscribeAlive.getDefaultInstance()).build();
  private static final Set<String> MEMBERSHIP_ERRORS =
      Set.of("UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "STALE_MEMBER_EPOCH");

  private final SubscribeStart.Builder start;
  /** The next offset to process in each assigned partition. */
  private final Map<Integer, SubscribePosition> positions = new TreeMap<>();
  /** The member epoch; 0 until the member has joined. */
  private int epoch;
  private int failures;
  private volatile boolean isProcessing;

  Group(String group, String topic, String instance) {
    start = SubscribeStart.newBuilder().setGroupId(group).addTopics(topic).setInstanceId(instance).setClientId("java")
        .setAutoOffsetReset(AutoOffsetReset.AUTO_OFFSET_RESET_EARLIEST).setAutoCommitIntervalMs(1_000)
        .setMaxRecordBytes(Connection.MAX_RECORD_BYTES).setMemberId(UUID.randomUUID().toString());
  }

  /** Your code goes here. An exception ends the program, and the record is delivered again. */
  private static void process(int partition, ConsumedRecord record) {
    System.out.println(partition + " " + record.getOffset() + " " + record.getValue().toStringUtf8());
  }

  public static void main(String[] arguments) {
    var group = new Group(arguments[1], arguments[2], arguments.length > 3 ? arguments[3] : "");
    Shutdown.around(() -> group.run(arguments[0].split(",")));
  }

  private Void run(String[] addresses) throws Exception {
    for (int next = 0; !Shutdown.isRequested; ) {
      var address = addresses[next % addresses.length];
      try {
        subscribe(address);
      } catch (StatusRuntimeException error) {
        if (MEMBERSHIP_ERRORS.contains(Connection.trailer(error, "barnabas-error-code"))) becomeNewMember();
        else if (!Connection.isRetriable(error)) throw error;
        if (Shutdown.isRequested) break;
        System.err.println(address + ": " + error.getMessage());
        Connection.backOff(failures++);
        next++;
      }
    }
    return null;
  }

  private void becomeNewMember() {
    print("lost", List.copyOf(positions.keySet()));
    positions.clear();
    epoch = 0;
    start.setMemberId(UUID.randomUUID().toString()).setIncarnation(0).clearResume();
  }

  /** Runs one stream. Returns to have it renewed. */
  private void subscribe(String address) throws Exception {
    start.setIncarnation(start.getIncarnation() + 1);
    if (epoch > 0) {
      start.setResume(SubscribeResume.newBuilder().setMemberId(start.getMemberId()).setMemberEpoch(epoch)
          .setIncarnation(start.getIncarnation()).addAllOwned(positions.values()));
    }
    var first = SubscribeRequest.newBuilder().setStart(start).build();
    try (var link = new Link<SubscribeRequest, SubscribeResponse>(
        address, (channel, responses) -> GroupServiceGrpc.newStub(channel).subscribe(responses), first, HEARTBEAT)) {
      // Heartbeats do not count for max_poll_interval_ms.
      link.timer.scheduleWithFixedDelay(() -> {
        if (isProcessing) link.send(ALIVE);
      }, 5, 5, TimeUnit.SECONDS);
      while (!Shutdown.isRequested) {
        if (link.needsRenewal()) return;
        var response = link.receive();
        if (response != null) handle(link, response, address);
      }
      // A half-close commits what is acknowledged and leaves the group. Later records go to another member.
      link.halfClose();
      while (true) link.receive();
    }
  }

  private void handle(Link<SubscribeRequest, SubscribeResponse> link, SubscribeResponse response, String address) {
    switch (response.getResponseCase()) {
      case JOINED -> {
        var joined = response.getJoined();
        start.setMemberId(joined.getMemberId()).setIncarnation(joined.getIncarnation());
        epoch = joined.getMemberEpoch();
        failures = 0;
        System.out.println("joined " + joined.getMemberId() + " " + address);
      }
      case ASSIGNED -> {
        epoch = response.getAssigned().getMemberEpoch();
        var assigned = response.getAssigned().getPositionsList();
        for (var entry : assigned) positions.put(entry.getPartition(), entry);
        print("assigned", assigned.stream().map(entry -> entry.getPartition() + "@" + entry.getOffset()).toList());
      }
      // The gateway commits and releases a revoked partition once all its records are acknowledged.
      case REVOKED -> remove("revoked", response.getRevoked().getPartitionsList());
      case LOST -> remove("lost", response.getLost().getPartitionsList());
      case SOUGHT -> response.getSought().getPositionsList().forEach(entry -> positions.put(entry.getPartition(), entry));
      case RECORDS -> {
        var batch = response.getRecords();
        isProcessing = true;
        for (var record : batch.getRecordsList()) {
          if (record.hasError()) System.err.println("skipped: " + record.getError().getMessage());
          else process(batch.getPartition(), record);
        }
        isProcessing = false;
        positions.put(batch.getPartition(), batch.getPosition());
        link.send(SubscribeRequest.newBuilder().setAck(SubscribeAck.newBuilder().addPositions(batch.getPosition())).build());
      }
      case PARTITION_ERROR -> {
        var report = response.getPartitionError();
        var error = report.getError();
        // Otherwise the member would keep a partition that it no longer reads.
        if (report.hasPartition() && !error.getRetriable()) throw new IllegalStateException(error.getMessage());
        System.err.println(error.getMessage());
      }
      default -> {} // Includes heartbeats.
    }
  }

  private void remove(String how, List<GroupPartition> partitions) {
    for (var entry : partitions) positions.remove(entry.getPartition());
    print(how, partitions.stream().map(GroupPartition::getPartition).toList());
  }

  private static void print(String what, List<?> partitions) {
    System.out.println(what + partitions.stream().map(entry -> " " + entry).collect(Collectors.joining()));
  }
}
