"""Copies a topic to another in upper case. Each record has exactly one result, even if the program is killed.

python exactly_once.py HOST:PORT[,HOST:PORT...] NAME FROM TO    NAME must be unique among running instances.
"""

import sys

import barnabas

if len(sys.argv) != 5:
    sys.exit(__doc__)
address, name, source, target = sys.argv[1:]


def upper(record: barnabas.Record) -> barnabas.Output:
    return barnabas.Output(target, record.text.upper(), key=record.key)


with barnabas.Client(address) as client:
    client.transform(source, upper, group=target, transactional_id=name).wait()
