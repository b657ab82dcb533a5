import io.barnabas.v1.*;
import io.grpc.*;
import io.grpc.stub.StreamObserver;
import java.util.concurrent.*;

/**
 * A worker of a queue: shares the records of a topic with others, and accepts or releases each. Records that begin with
 * "bad" fail. An error ends it: start it again.
 *
 * <pre>java -cp target/group.jar Worker HOST:PORT QUEUE [GROUP]</pre>
 */
public class Worker {
  private static void work(ConsumedRecord record) {
    var value = record.getValue().toStringUtf8();
    if (value.startsWith("bad")) throw new IllegalArgumentException("invalid job");
    System.out.println(record.getPartition() + " " + record.getOffset() + " " + value);
  }

  public static void main(String[] arguments) throws Exception {
    var topic = arguments[1];
    var start = ShareStart.newBuilder().setGroupId(arguments.length > 2 ? arguments[2] : topic).addTopics(topic);
    var answers = new LinkedBlockingQueue<Callable<ShareConsumeResponse>>();
    var channel = Connection.to(arguments[0]).build();
    var requests = ShareServiceGrpc.newStub(channel).shareConsume(new StreamObserver<ShareConsumeResponse>() {
      public void onNext(ShareConsumeResponse answer) {
        answers.add(() -> answer);
      }

      public void onError(Throwable error) {
        answers.add(() -> { throw new ExecutionException(error); });
      }

      public void onCompleted() {
        onError(new IllegalStateException("The server closed the stream"));
      }
    });
    requests.onNext(ShareConsumeRequest.newBuilder().setStart(start.setMaxRecords(10)).build());
    try {
      while (true) {
        for (var shared : answers.take().call().getRecords().getRecordsList()) {
          var record = shared.getRecord();
          var done = ShareAcknowledge.newBuilder().setTopic(record.getTopic()).setPartition(record.getPartition())
              .addOffsets(record.getOffset()).setType(AcknowledgeType.ACKNOWLEDGE_TYPE_ACCEPT);
          try {
            work(record);
          } catch (IllegalArgumentException error) { // delivered again after a pause
            done.setType(AcknowledgeType.ACKNOWLEDGE_TYPE_RELEASE).setReason(error.getMessage());
          }
          requests.onNext(ShareConsumeRequest.newBuilder().setAcknowledge(done).build());
        }
      }
    } finally {
      channel.shutdownNow();
    }
  }
}
