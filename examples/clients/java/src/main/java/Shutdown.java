import java.util.concurrent.*;

/** Turns Ctrl-C and SIGTERM into a request to stop, and gives the program 20 seconds to do so. */
class Shutdown {
  static volatile boolean isRequested;

  static void around(Callable<Void> program) {
    var status = new CompletableFuture<Integer>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      isRequested = true;
      Runtime.getRuntime().halt(status.completeOnTimeout(1, 20, TimeUnit.SECONDS).join());
    }));
    try {
      program.call();
      status.complete(0);
    } catch (Exception error) {
      System.err.println("failed: " + error);
      status.complete(1);
    }
    System.exit(status.join());
  }
}
