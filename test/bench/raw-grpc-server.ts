/** The server process for the raw gRPC upper bound. Reports its port, and exits with its parent. */
import { rawServer } from './raw-grpc.js';

void rawServer(process.argv[2] === 'wide').then(({ port, stop }) => {
  process.send?.({ port });
  process.on('disconnect', () => {
    stop();
    process.exit(0);
  });
});
