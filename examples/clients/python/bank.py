"""The bank of examples/messaging. It connects to BARNABAS_BOOTSTRAP and replies to requests until SIGTERM."""

import barnabas


def charge(request: barnabas.Record) -> str:
    order = request.json()
    result = "declined" if order["card"] == "stolen" else "approved"
    print(f"{order['id']}: {result} (Python)\n", end="", flush=True)  # One write, because handlers run on threads.
    return result


with barnabas.Client() as client:
    client.work("bank", charge).wait()
