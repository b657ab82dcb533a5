"""The features of pydantic that rename, omit or convert a field, in JSON and in Avro."""

import dataclasses
import hashlib
import itertools
import json
import math
from collections.abc import Callable, Sequence
from datetime import datetime, timedelta
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypeVar

import pydantic
import pytest
from pydantic import (
    AfterValidator,
    AliasChoices,
    AliasGenerator,
    AliasPath,
    BaseModel,
    Field,
    Json,
    PlainSerializer,
    RootModel,
    SecretStr,
    SerializeAsAny,
    computed_field,
    create_model,
    model_serializer,
    model_validator,
)
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

from barnabas._avro_codec import AvroCodec
from barnabas._codecs import Codec
from barnabas._json_codec import JsonCodec

T = TypeVar("T")
Format = Callable[[Any, Any], Codec]


def as_json(kind: Any, _: Any) -> Codec:
    return JsonCodec(kind)


def as_avro(kind: Any, value: Any) -> Codec:
    """Derives the schema from a value."""
    numbers = itertools.count()

    def schema_of(one: Any) -> Any:
        if isinstance(one, dict):
            fields = [{"name": key, "type": schema_of(item)} for key, item in one.items()]
            return {"type": "record", "name": f"n{next(numbers)}.Record", "fields": fields}
        if isinstance(one, list | tuple):
            return {"type": "array", "items": schema_of(one[0])}
        return {int: "long", float: "double", str: "string", bytes: "bytes"}[type(one)]

    return AvroCodec(kind, schema_of(pydantic.TypeAdapter(kind).dump_python(value, by_alias=True)))


formats = pytest.mark.parametrize("codec_for", [as_json, as_avro])


def round_trip(codec: Codec, value: Any) -> Any:
    return codec.decode(codec.encode(value), codec.source().text)


def model(config: Any = None, **fields: Any) -> Any:
    """An instance of a new class. Each field is a tuple of its type, its default and its value."""
    definitions: Any = {name: one[:2] for name, one in fields.items()}
    kind = create_model("Model", __config__=config, **definitions)
    return kind.model_construct(**{name: one[2] for name, one in fields.items()})


def cents(config: Any = None, kind: Any = int, **options: Any) -> Any:
    return model(config, total_cents=(kind, Field(0, **options), 250))


class Outgoing(BaseModel):
    cents: int = Field(0, serialization_alias="amount")


class Computed(BaseModel, extra="forbid"):
    cents: int = 0

    @computed_field
    def twice(self) -> int:
        return 2 * self.cents


class Reshaped(BaseModel):
    cents: int = 0

    @model_serializer
    def write(self) -> dict[str, int]:
        return {"amount": self.cents}


class Restored(Reshaped):
    @model_validator(mode="before")
    @classmethod
    def read(cls, data: Any) -> Any:
        return {"cents": data["amount"]} if "amount" in data else data


class Prepared(Outgoing):
    @model_validator(mode="before")
    @classmethod
    def read(cls, data: Any) -> Any:
        return data


class Deferred(Outgoing, defer_build=True):
    pass


class Box(BaseModel, Generic[T]):
    item: T


@dataclasses.dataclass
class Plain:
    cents: Annotated[int, Field(validation_alias="amount")] = 0
    id: int = dataclasses.field(init=False, default_factory=itertools.count().__next__)


@pydantic.dataclasses.dataclass
class Checked:
    cents: int = Field(0, serialization_alias="amount")


class Keys(TypedDict, total=False):
    cents: Annotated[int, Field(serialization_alias="amount")]


class Pair(NamedTuple):
    first: Outgoing


class Open(Outgoing, extra="allow"):
    pass


KEPT = {
    "alias": cents(alias="amount"),
    "serialization_alias": cents(serialization_alias="amount"),
    "validation_alias": cents(validation_alias="amount"),
    "two aliases": cents({"extra": "forbid"}, validation_alias="in", serialization_alias="out"),
    "AliasPath": cents(validation_alias=AliasPath("amounts", 1, "cents")),
    "AliasChoices": cents(validation_alias=AliasChoices(AliasPath("a", -1), "b")),
    "alias_generator": cents({"alias_generator": to_camel}),
    "AliasGenerator": cents({"alias_generator": AliasGenerator(serialization_alias=to_camel)}),
    "populate_by_name": cents({"populate_by_name": True}, validation_alias="in", serialization_alias="out"),
    "validate_by_alias": cents({"validate_by_alias": False, "validate_by_name": True}, alias="amount"),
    "serialize_by_alias": cents({"serialize_by_alias": False}, serialization_alias="amount"),
    "swapped names": model(
        a=(int, Field(0, serialization_alias="b"), 1), b=(int, Field(0, serialization_alias="a"), 2)
    ),
    "an alias next to bytes": model(data=(bytes, Field(b"", serialization_alias="body"), b"\xff")),
    "inverse functions": cents(
        kind=Annotated[int, PlainSerializer(lambda one: -one), AfterValidator(abs)], serialization_alias="amount"
    ),
    "inverse model functions": Restored(cents=250),
    "a model validator": Prepared(cents=250),
    "computed_field": Computed(cents=250),
    "defer_build": Deferred.model_construct(cents=250),
    "Json": model(ids=(Json[list[int]], ..., [1])),
    "nested models": model(items=(list[Outgoing | None], [], [Outgoing(cents=250)])),
    "a map": model(items=(dict[str, tuple[Outgoing, ...]], {}, {"a": (Outgoing(cents=250),)})),
    "a generic model": Box[Outgoing](item=Outgoing(cents=250)),
    "RootModel": RootModel[list[Outgoing]]([Outgoing(cents=250)]),
    "a dataclass": Plain(250),
    "a nested dataclass": model(item=(Plain, ..., Plain(250))),
    "a pydantic dataclass": Checked(250),
    "TypedDict": model(item=(Keys, ..., {"cents": 250})),
    "NamedTuple": model(item=(Pair, ..., Pair(Outgoing(cents=250)))),
    "extra": Open.model_validate({"cents": 250, "note": "a"}),
    "exclude_if": model(a=(int, 0, 1), b=(int, Field(5, exclude_if=lambda one: one == 5), 5)),
}


@formats
@pytest.mark.parametrize("name", KEPT)
def test_a_value_comes_back_equal(codec_for: Format, name: str) -> None:
    value = KEPT[name]
    received = round_trip(codec_for(type(value), value), value)
    assert (type(received), repr(received)) == (type(value), repr(value))


class User(BaseModel):
    name: str


class UserInDb(User):
    password: str


ANN = UserInDb(name="ann", password="hush")
REJECTED = {
    "exclude_if": (model(a=(int, 0, 1), b=(int, Field(0, exclude_if=lambda one: one < 10), 5)), "omitted by"),
    "one key for two fields": (model(a=(int, Field(0, serialization_alias="b"), 1), b=(int, 0, 2)), "own alias"),
    "another field's key": (model(a=(int, Field(0, validation_alias="b"), 1), b=(int, 0, 2)), "own alias"),
    "an extra field": (Open.model_validate({"cents": 250, "amount": 1}), "extra fields"),
    "SerializeAsAny": (model(user=(SerializeAsAny[User], ..., ANN)), "would be read as a User"),
}


@formats
@pytest.mark.parametrize("name", REJECTED)
def test_a_value_that_would_be_lost_is_rejected(codec_for: Format, name: str) -> None:
    value, reason = REJECTED[name]
    with pytest.raises(ValueError, match=reason):
        codec_for(type(value), value).encode(value)


DECLARED = {
    "exclude": (model(a=(int, 0, 1), b=(float, Field(0.0, exclude=True), math.nan)), {"a": 1, "b": 0}),
    "a mask": (model(card=(Annotated[str, PlainSerializer(lambda one: one[-2:])], "", "1234")), {"card": "34"}),
    "a normalizer": (model(mail=(Annotated[str, AfterValidator(lambda one: one.lower())], "", "A")), {"mail": "a"}),
    "a subclass": (model(user=(User, ..., ANN), admin=(UserInDb, ..., ANN)), {"user": User(name="ann"), "admin": ANN}),
}


@formats
@pytest.mark.parametrize("name", DECLARED)
def test_a_class_may_omit_mask_or_normalize_a_field(codec_for: Format, name: str) -> None:
    value, expected = DECLARED[name]
    assert vars(round_trip(codec_for(type(value), value), value)) == expected


def hashed(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def user(*rules: Any) -> Any:
    return model(user=(Annotated[(str, *rules)], "", "ann"))


ONE_WAY = {
    "a hash": (user(PlainSerializer(hashed)), {"user": hashed("ann")}),
    "a prefix": (user(PlainSerializer(lambda one: f"/users/{one}")), {"user": "/users/ann"}),
    "a hash in a validator": (user(AfterValidator(hashed)), {"user": "ann"}),
    "a scale": (cents(kind=Annotated[int, PlainSerializer(lambda one: one // 100)]), {"total_cents": 2}),
    "a hash in a list": (
        model(users=(list[Annotated[str, PlainSerializer(hashed)]], [], ["ann"])),
        {"users": [hashed("ann")]},
    ),
    "a model serializer": (Reshaped(cents=250), {"amount": 250}),
}


@formats
@pytest.mark.parametrize("name", ONE_WAY)
def test_a_class_may_convert_a_field_without_an_inverse(codec_for: Format, name: str) -> None:
    value, expected = ONE_WAY[name]
    codec = codec_for(type(value), value)
    assert codec_for(dict, expected).decode(codec.encode(value), codec.source().text) == expected


HEX = Annotated[bytes, PlainSerializer(lambda one: one.hex(), return_type=str)]


def test_a_serializer_may_convert_bytes_without_an_inverse() -> None:
    value = model(key=(HEX, ..., b"ann"), others=(list[HEX], ..., [b"bo"]))
    assert json.loads(JsonCodec(type(value)).encode(value)) == {"key": "616e6e", "others": ["626f"]}


def test_a_serializer_of_bytes_needs_a_return_type() -> None:
    value = model(key=(Annotated[bytes, PlainSerializer(lambda one: one.hex())], ..., b"ann"))
    with pytest.raises(ValueError, match="declare its return type"):
        JsonCodec(type(value)).encode(value)


def test_the_serializer_of_one_field_does_not_excuse_the_bytes_of_another() -> None:
    value = model(key=(HEX, ..., b"ann"), other=(Sequence[Any], ..., [b"bo"]))
    with pytest.raises(ValueError, match=r"other\[0\] has bytes"):
        JsonCodec(type(value)).encode(value)


@formats
def test_a_validator_may_generate_a_value(codec_for: Format) -> None:
    clock = itertools.count(1000)
    value = cents(kind=Annotated[int, AfterValidator(lambda _: next(clock))])
    assert round_trip(codec_for(type(value), value), value).total_cents >= 1000


@formats
def test_a_class_whose_validator_needs_a_context_can_be_written(codec_for: Format) -> None:
    value = cents(kind=Annotated[int, AfterValidator(lambda one, info: min(one, info.context["limit"]))])
    assert codec_for(type(value), value).encode(value) in (b'{"total_cents":250}', b"\xf4\x03")


def test_a_secret_is_masked() -> None:
    assert JsonCodec(SecretStr).encode(SecretStr("hush")) == b'"**********"'


def test_avro_writes_a_subclass_as_the_branch_of_its_base() -> None:
    class Admin(BaseModel):
        name: str

    schema = [
        {"type": "record", "name": one, "fields": [{"name": "name", "type": "string"}]} for one in ("Admin", "User")
    ]
    assert round_trip(AvroCodec(Admin | User, schema), ANN) == User(name="ann")
    assert round_trip(AvroCodec(User, schema[1]), ANN) == User(name="ann")


def test_a_subclass_is_rejected_if_its_union_would_lose_it() -> None:
    class Guest(User):
        pass

    with pytest.raises(ValueError, match="is a Guest, but would be read as a User"):
        JsonCodec(User | Guest).encode(Guest(name="ann"))


def test_each_branch_of_a_union_has_its_own_aliases() -> None:
    class Paid(BaseModel):
        kind: Literal["paid"] = "paid"
        cents: int = Field(0, serialization_alias="amount")

    class Refunded(BaseModel):
        kind: Literal["refunded"] = "refunded"
        refund: int = Field(0, serialization_alias="amount")

    codec = JsonCodec(Annotated[Paid | Refunded, Field(discriminator="kind")])
    assert [round_trip(codec, one) for one in (Paid(cents=1), Refunded(refund=2))] == [
        Paid(cents=1),
        Refunded(refund=2),
    ]


def test_a_validation_alias_still_reads_the_records_of_other_writers() -> None:
    class Click(BaseModel):
        id: int = Field(0, validation_alias=AliasPath("user", "id"))

    writer = json.dumps({"properties": {"id": {}, "user": {}}})
    assert JsonCodec(Click).decode(b'{"id": 1, "user": {"id": 7}}', "{}").id == 7
    assert JsonCodec(Click).decode(b'{"id": 1}', writer).id == 0


@pytest.mark.parametrize("form", ["strings", "constants"])
def test_infinity_is_kept_if_the_class_has_a_form_for_it(form: str) -> None:
    value = model({"ser_json_inf_nan": form}, limit=(float, 0, math.inf))
    assert round_trip(JsonCodec(type(value)), value).limit == math.inf


@pytest.mark.parametrize("time", [timedelta(seconds=1), datetime(2026, 1, 1)])
def test_a_time_format_that_loses_the_value_is_rejected(time: Any) -> None:
    value = model({"ser_json_temporal": "milliseconds"}, at=(type(time), ..., time))
    with pytest.raises(ValueError, match="would be read"):
        JsonCodec(type(value)).encode(value)


@pytest.mark.parametrize("write", [datetime.timestamp, lambda one: f"{one.isoformat()}Z"])
def test_a_serializer_may_give_a_time_its_zone(write: Any) -> None:
    value = model(at=(Annotated[datetime, PlainSerializer(lambda one: write(one))], ..., datetime(2026, 1, 1)))
    assert json.loads(JsonCodec(type(value)).encode(value)) == {"at": write(value.at)}


def test_a_reader_needs_no_json_schema() -> None:
    class Login(BaseModel):
        name: str
        hook: Callable[[], None] = print

    assert JsonCodec(Login).decode(b'{"name": "ann"}', "{}").name == "ann"
