import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.MetadataUtils;
import java.util.Arrays;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Function;
import shop.v1.Order;
import shop.v1.OrdersGrpc;
import shop.v1.OrdersGrpc.OrdersBlockingStub;
import shop.v1.Price;

/**
 * An ordinary gRPC client that prints each completed call.
 *
 * <p>Usage: java -jar target/client.jar ADDRESS[,ADDRESS...] [CUSTOMERS] [CALLS_PER_CUSTOMER]
 */
public class Client {
  static final Metadata.Key<String> IDEMPOTENCY_KEY =
      Metadata.Key.of("idempotency-key", Metadata.ASCII_STRING_MARSHALLER);

  public static void main(String[] args) {
    List<ManagedChannel> channels =
        Arrays.stream((args.length > 0 ? args[0] : "127.0.0.1:7600").split(","))
            .map(Client::connect)
            .toList();
    int customers = args.length > 1 ? Integer.parseInt(args[1]) : 2;
    int calls = args.length > 2 ? Integer.parseInt(args[2]) : 5;
    Thread.setDefaultUncaughtExceptionHandler(
        (thread, error) -> {
          System.err.println(error.getMessage());
          System.exit(1);
        });
    for (int index = 0; index < customers; index++) {
      int customer = index;
      new Thread(() -> shop(channels, customer, calls)).start();
    }
  }

  /** The pings detect a gateway whose machine is lost, even while a call waits for minutes. */
  static ManagedChannel connect(String address) {
    return Grpc.newChannelBuilder(address, InsecureChannelCredentials.create())
        .keepAliveTime(10, TimeUnit.SECONDS)
        .keepAliveTimeout(5, TimeUnit.SECONDS)
        .keepAliveWithoutCalls(true)
        .build();
  }

  /** Places orders one after another. Every other customer makes each fifth call a request for a price. */
  static void shop(List<ManagedChannel> channels, int customer, int calls) {
    for (int number = 1; number <= calls; number++) {
      Order order = Order.newBuilder().setCustomerId("customer-" + customer).setNumber(number).build();
      if (customer % 2 == 0 && number % 5 == 0) {
        Price price = call(channels, number, stub -> stub.withDeadlineAfter(5, TimeUnit.MINUTES).quote(order));
        String response = price.getCustomerId() + " " + price.getNumber() + " " + price.getCents();
        System.out.println("Quote " + order.getCustomerId() + " " + number + " -> " + response);
      } else {
        call(channels, number, stub -> stub.withDeadlineAfter(10, TimeUnit.SECONDS).place(order));
        System.out.println("Place " + order.getCustomerId() + " " + number);
      }
      pause(100);
    }
  }

  /** Retries on the next address. All attempts have the same idempotency key, so the call is stored once. */
  static <T> T call(List<ManagedChannel> channels, int first, Function<OrdersBlockingStub, T> method) {
    Metadata metadata = new Metadata();
    metadata.put(IDEMPOTENCY_KEY, UUID.randomUUID().toString());
    for (int attempt = first; ; attempt++) {
      OrdersBlockingStub stub = OrdersGrpc.newBlockingStub(channels.get(attempt % channels.size()));
      try {
        return method.apply(stub.withInterceptors(MetadataUtils.newAttachHeadersInterceptor(metadata)));
      } catch (StatusRuntimeException error) {
        Status.Code code = error.getStatus().getCode();
        if (code != Status.Code.UNAVAILABLE && code != Status.Code.DEADLINE_EXCEEDED) throw error;
        System.err.println("Retrying after " + error.getMessage());
        pause(200);
      }
    }
  }

  static void pause(int milliseconds) {
    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(milliseconds));
  }
}
