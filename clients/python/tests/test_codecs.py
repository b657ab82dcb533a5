"""Values that a codec must keep or reject. The suite typed-values compares the languages."""

import base64
import json
from dataclasses import dataclass
from datetime import datetime, timezone
from decimal import Decimal
from typing import Annotated, Any

import pytest
from google.protobuf.descriptor_pb2 import DescriptorProto, FileDescriptorProto
from pydantic import BaseModel, Field

from barnabas._avro_codec import AvroCodec
from barnabas._codecs import Codec
from barnabas._json_codec import JsonCodec
from barnabas._protobuf_codec import ProtobufCodec
from barnabas.v1.record_pb2 import Header


@dataclass
class Paid:
    amount: int


@dataclass
class Refunded:
    amount: int


@dataclass
class File:
    data: bytes
    tags: list[str]


TWINS = [
    {"type": "record", "name": name, "fields": [{"name": "amount", "type": "long"}]} for name in ("Paid", "Refunded")
]


@pytest.mark.parametrize(
    ("codec", "value", "reason"),
    [
        (JsonCodec(Paid | Refunded), Refunded(1), "would be read as a Paid"),
        (JsonCodec(float | None), float("nan"), "cannot represent"),
        (JsonCodec(dict[str, Any]), {"a": b"a"}, "would be read as text"),
        (JsonCodec(Annotated[int, Field(gt=0)]), 0, "greater than 0"),
        (AvroCodec(dict, TWINS), {"amount": 1}, "Paid and Refunded"),
        (AvroCodec(Paid | Refunded, TWINS[0]), Refunded(1), "would be read as a Paid"),
        (AvroCodec(int, '"double"'), 2**53 + 1, "does not fit"),
        (AvroCodec(float, '"float"'), 1e39, "does not fit"),
        (AvroCodec(Decimal, {"type": "bytes", "logicalType": "decimal", "precision": 2}), Decimal("1E+2"), "not fit"),
        (
            AvroCodec(datetime, {"type": "long", "logicalType": "local-timestamp-millis"}),
            datetime.fromtimestamp(0, timezone.utc),
            "does not fit",
        ),
    ],
)
def test_a_value_that_would_change_is_rejected(codec: Codec, value: Any, reason: str) -> None:
    with pytest.raises(ValueError, match=reason):
        codec.encode(value)


@pytest.mark.parametrize(
    ("codec", "value", "payload"),
    [
        (AvroCodec(Paid | Refunded, TWINS), Refunded(1), b"\2\2"),
        (AvroCodec(dict, TWINS), ("Refunded", {"amount": 1}), b"\2\2"),
        (AvroCodec(int, ["double", "long"]), 1, b"\2\2"),
        (JsonCodec(File), File(b"\xfb\xff", []), b'{"data":"+/8=","tags":[]}'),
        (JsonCodec(File), File(b"ok?>", []), b'{"data":"b2s/Pg==","tags":[]}'),
    ],
)
def test_a_value_is_kept(codec: Codec, value: Any, payload: bytes) -> None:
    assert codec.encode(value) == payload
    assert codec.decode(payload, codec.source().text) == value


def test_bytes_are_text_if_the_writer_schema_says_so() -> None:
    writer = json.dumps({"properties": {"data": {"type": "string", "format": "binary"}}})
    assert JsonCodec(File).decode(b'{"data":"abcd","tags":[]}', writer) == File(b"abcd", [])


def test_nil_slices_from_go_are_empty() -> None:
    assert JsonCodec(File).decode(b'{"data":null,"tags":null}', "{}") == File(b"", [])


def test_json_accepts_a_subclass_without_new_fields_and_a_model_with_hex_bytes() -> None:
    class Tip(Paid):
        pass

    class Digest(BaseModel, ser_json_bytes="hex", val_json_bytes="hex"):
        data: bytes

    assert JsonCodec(Paid).encode(Tip(1)) == b'{"amount":1}'
    assert JsonCodec(Digest).encode(Digest(data=b"\xff")) == b'{"data":"ff"}'


def test_protobuf_reads_a_message_that_has_moved_but_not_its_namesake() -> None:
    def read(*others: DescriptorProto) -> Any:
        outer = DescriptorProto(name="Outer", nested_type=[DescriptorProto(name="Header")])
        writer = base64.b64encode(FileDescriptorProto(message_type=[outer, *others]).SerializeToString())
        return ProtobufCodec(Header).decode(b"\4\0\0" + Header(key="a").SerializeToString(), writer.decode())

    assert read() == Header(key="a")
    with pytest.raises(ValueError, match=r"of type Outer\.Header"):
        read(DescriptorProto(name="Header"))


def test_avro_reads_a_decimal_with_the_scale_of_its_writer() -> None:
    writer, reader = (
        AvroCodec(Decimal, {"type": "bytes", "logicalType": "decimal", "precision": 8, "scale": scale})
        for scale in (2, 4)
    )
    assert reader.decode(writer.encode(Decimal("1.5")), writer.source().text) == Decimal("1.5")
