"""The exceptions of this package."""

from __future__ import annotations

_MAX_RETRY_DELAY = 7 * 86_400


class BarnabasError(Exception):
    """A failed operation. Act on the class or on `code`, never on the text."""

    code: str
    """Kafka's name for the error, such as "TOPIC_ALREADY_EXISTS". `barnabas explain errors` lists them."""
    message: str
    retriable: bool
    """Whether the same operation may succeed later. The client has already retried such errors."""

    def __init__(self, code: str, message: str, retriable: bool = False) -> None:
        super().__init__(code, message, retriable)
        self.code = code
        self.message = message
        self.retriable = retriable

    def __str__(self) -> str:
        return f"{self.message} ({self.code})"


class AuthenticationError(BarnabasError):
    """The credentials are missing or were rejected."""


class AuthorizationError(BarnabasError):
    """No ACL allows the operation."""


class NotFoundError(BarnabasError):
    """The topic, partition or group does not exist."""


class AlreadyExistsError(BarnabasError):
    """The topic exists already."""


class ConflictError(BarnabasError):
    """The condition of an append does not hold, and nothing was written. Read the new records and decide again."""

    actual_offset: int
    """The key's last offset (-1 if it has no records), or the partition's end offset."""
    key: bytes | None
    """The key whose condition failed, or None for `expected_end_offset`."""


class InvalidRequestError(BarnabasError):
    """The cluster rejected a name, a setting or a record."""


class RecordTooLargeError(InvalidRequestError):
    """A record exceeds a limit of the topic, the producer or a proxy."""


class SerializationError(BarnabasError, ValueError):
    """A key or value does not match its schema or type. Retrying does not help."""

    def __init__(self, message: str) -> None:
        super().__init__("INVALID_RECORD", message)
        self.args = (message,)


class IncompleteReadError(BarnabasError):
    """A read with `stop_at_end` was stopped, for example by SIGTERM, before it reached the end."""


class UnavailableError(BarnabasError):
    """A transient failure lasted longer than the timeout. A write may or may not have been applied."""


class ClosedError(BarnabasError):
    """The client, producer or consumer has been closed."""

    def __init__(self, code: str = "CLOSED", message: str = "The client is closed", retriable: bool = False) -> None:
        super().__init__(code, message, retriable)


class Reject(Exception):
    """Raise this in a queue handler to send the record to the dead letter topic without retries.

    The caller of a request receives the message, and `code` as its `failure_code`.
    """

    failure_code: str | None = None

    def __init__(self, *args: object, code: str | None = None) -> None:
        super().__init__(*args)
        self.failure_code = code


class Retry(Exception):
    """Raise this in a queue handler to have the record redelivered after `delay` seconds, at most 7 days.

    The delivery counts as an attempt. After the last one, the caller of a request receives the message and `code`.
    """

    failure_code: str | None = None
    delay: float | None = None

    def __init__(self, *args: object, delay: float | None = None, code: str | None = None) -> None:
        if delay is not None and not 0 <= delay <= _MAX_RETRY_DELAY:
            raise ValueError(f"delay must be between 0 and {_MAX_RETRY_DELAY} seconds, not {delay!r}.")
        super().__init__(*args)
        self.delay = delay
        self.failure_code = code
