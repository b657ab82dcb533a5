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


server = grpc.server(ThreadPoolExecutor(16))
services.add_OrdersServicer_to_server(Orders(), server)
server.add_insecure_port(sys.argv[1] if len(sys.argv) > 1 else "127.0.0.1:50051")
server.start()
server.wait_for_termination()
