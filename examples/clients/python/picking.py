"""The picking service of examples/event-sourcing. It connects to BARNABAS_BOOTSTRAP and replies until SIGTERM."""

import json

import barnabas


def pick(request: barnabas.Record) -> str:
    command = request.json()
    item, order, quantity = command["item"], command["order"], command["quantity"]
    while True:
        stock, last = 0, -1
        for record in client.history("warehouse", item):
            event = record.json()
            if event.get("order") == order:  # The request was delivered again.
                return "picked"
            stock += event["quantity"] if event["type"] == "received" else -event["quantity"]
            last = record.offset
        if stock < quantity:
            return "out of stock"
        value = json.dumps({"type": "picked", "quantity": quantity, "order": order})
        try:
            producer.append(barnabas.Output("warehouse", value, key=item), expected_last_offset=last)
            return "picked"
        except barnabas.ConflictError:
            continue  # Another service was first, so decide again with its event.


with barnabas.Client() as client:
    producer = client.producer()
    client.work("picks", pick).wait()
