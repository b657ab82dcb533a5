"""An ordinary gRPC server that prints each call. Usage: python server.py [ADDRESS]"""

import sys
from concurrent.futures import ThreadPoolExecutor

import grpc
from google.protobuf.empty_pb2 import Empty

messages, services = grpc.protos_and_services("orders.proto")


def log(method, order, context):
    # A call can arrive twice. Both deliveries then have the same id.
    delivery_id = dict(context.invocation_metadata()).get("webhook-id", "-")
    print(f"{method} {order.customer_id} {order.number} {delivery_id}\n", end="", flush=True)


class Orders(services.OrdersServicer):
    def Place(self, order, context):
        log("Place", order, context)
        return Empty()

    def Quote(self, order, context):
        log("Quote", order, context)
        return messages.Price(customer_id=order.customer_id, number=order.number, cents=250 * order.number)


# Permits the client's pings, in case it calls this server directly. Barnabas does not need these options.
options = [("grpc.http2.min_ping_interval_without_data_ms", 5_000), ("grpc.keepalive_permit_without_calls", 1)]
server = grpc.server(ThreadPoolExecutor(16), options=options)
services.add_OrdersServicer_to_server(Orders(), server)
server.add_insecure_port(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:50051")
server.start()
server.wait_for_termination()
