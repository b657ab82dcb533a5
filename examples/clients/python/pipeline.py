"""Orders become bills exactly once, a queue worker mails the bills, and a group audits the mail. SIGTERM stops it."""

import json
import threading
import time

import barnabas


def place_orders() -> None:
    for number in range(600):
        if client.stopping:
            return
        producer.send("orders", json.dumps({"number": number, "items": 3}), key=f"customer-{number % 7}")
        time.sleep(0.02)


def bill(order: barnabas.Record) -> barnabas.Output:
    fields = order.json()
    return barnabas.Output("bills", json.dumps({**fields, "amount": fields["items"] * 5}), key=order.key)


def mail(bill: barnabas.Record) -> None:
    producer.send("mail", bill.value, key=bill.key).result()  # An exception here retries the bill.


with barnabas.Client() as client:  # Connects to $BARNABAS_BOOTSTRAP.
    for topic in ("orders", "bills", "mail"):
        client.admin.create_topic(topic, partitions=3, exist_ok=True)
    producer = client.producer()
    threading.Thread(target=place_orders).start()
    client.transform("orders", bill, group="billing")
    client.work("bills", mail, concurrency=10)
    for record in client.consume("mail", group="audit", start="earliest"):
        print("mailed", record.json()["number"], flush=True)
