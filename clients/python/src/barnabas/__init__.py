"""The Python client for Barnabas. `barnabas.aio` has the asyncio interface, and `barnabas.v1` the generated stubs."""

from . import aio
from ._producer import Delivery
from ._requests import RequestFailedError
from .admin import Admin, GroupLag, PartitionDescription, PartitionLag, TopicDescription
from .client import Client, Consumer, Producer, Task
from .errors import (
    AlreadyExistsError,
    AuthenticationError,
    AuthorizationError,
    BarnabasError,
    ClosedError,
    ConflictError,
    IncompleteReadError,
    InvalidRequestError,
    NotFoundError,
    RecordTooLargeError,
    Reject,
    Retry,
    SerializationError,
    UnavailableError,
)
from .records import Filter, Output, Record, RecordMetadata, TopicPartition
from .security import TLS, Credentials, OAuth, OAuthClientCredentials, Plain, Scram
from .serde import Serde

__all__ = [
    "TLS",
    "Admin",
    "AlreadyExistsError",
    "AuthenticationError",
    "AuthorizationError",
    "BarnabasError",
    "Client",
    "ClosedError",
    "ConflictError",
    "Consumer",
    "Credentials",
    "Delivery",
    "Filter",
    "GroupLag",
    "IncompleteReadError",
    "InvalidRequestError",
    "NotFoundError",
    "OAuth",
    "OAuthClientCredentials",
    "Output",
    "PartitionDescription",
    "PartitionLag",
    "Plain",
    "Producer",
    "Record",
    "RecordMetadata",
    "RecordTooLargeError",
    "Reject",
    "RequestFailedError",
    "Retry",
    "Scram",
    "Serde",
    "SerializationError",
    "Task",
    "TopicDescription",
    "TopicPartition",
    "UnavailableError",
    "aio",
]
