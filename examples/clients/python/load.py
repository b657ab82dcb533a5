import sys

import psycopg
from pydantic import create_model

import barnabas

Order = create_model("Order", id=(int, ...), item=(str, ...))

with barnabas.Client() as client, psycopg.connect(sys.argv[1]) as database:
    orders = client.serde("orders", Order)
    for batch in client.consume("orders", group="warehouse", start="earliest").batches(max_records=500):
        rows = [orders.decode(record).model_dump() for record in batch]
        database.cursor().executemany("INSERT INTO orders VALUES (%(id)s, %(item)s) ON CONFLICT DO NOTHING", rows)
        database.commit()  # The batch's offsets are committed only after this.
