"""Translates gRPC statuses and Error messages into exceptions."""

from __future__ import annotations

from typing import Protocol

import grpc

from .errors import (
    AlreadyExistsError,
    AuthenticationError,
    AuthorizationError,
    BarnabasError,
    InvalidRequestError,
    NotFoundError,
    RecordTooLargeError,
    UnavailableError,
)
from .v1 import error_pb2

_CLASSES: dict[str, type[BarnabasError]] = {
    "SASL_AUTHENTICATION_FAILED": AuthenticationError,
    "UNSUPPORTED_SASL_MECHANISM": AuthenticationError,
    "ILLEGAL_SASL_STATE": AuthenticationError,
    "UNKNOWN_TOPIC_OR_PARTITION": NotFoundError,
    "GROUP_ID_NOT_FOUND": NotFoundError,
    "TOPIC_ALREADY_EXISTS": AlreadyExistsError,
    "MESSAGE_TOO_LARGE": RecordTooLargeError,
    "RECORD_LIST_TOO_LARGE": RecordTooLargeError,
    "POLICY_VIOLATION": InvalidRequestError,
}
_PROXY_HINT = "A proxy rejected the request as too large. Raise its limit (nginx: client_max_body_size)"


def make_error(code: str, message: str, retriable: bool = False) -> BarnabasError:
    """Returns an exception of the class that belongs to the code."""
    kind = _CLASSES.get(code)
    if kind is None:
        if code.endswith("_AUTHORIZATION_FAILED"):
            kind = AuthorizationError
        elif code.startswith("INVALID_"):
            kind = InvalidRequestError
        else:
            kind = UnavailableError if retriable else BarnabasError
    return kind(code, message, retriable)


def in_context(context: str, error: BarnabasError) -> BarnabasError:
    """Returns the same error with the failed operation in front of its message."""
    return type(error)(error.code, f"{context}: {error.message}", error.retriable)


def is_from_proxy(error: BarnabasError) -> bool:
    return error.message.endswith(_PROXY_HINT)


def from_proto(error: error_pb2.Error) -> BarnabasError:
    try:
        code = error_pb2.ErrorCode.Name(error.code).removeprefix("ERROR_CODE_")
    except ValueError:
        code = f"ERROR_{error.code}"
    return make_error(code, error.message, error.retriable)


class _HasError(Protocol):
    @property
    def error(self) -> error_pb2.Error: ...


def check(part: _HasError) -> None:
    """Raises the error of a response, or of a part of one, if it has any."""
    if part.error.code != 0:
        raise from_proto(part.error)


def _trailers_of(failure: grpc.RpcError) -> dict[str, str]:
    return dict(iter(failure.trailing_metadata() or ()))  # type: ignore[arg-type]


def is_from_gateway(failure: grpc.RpcError) -> bool:
    return "barnabas-error-code" in _trailers_of(failure)


def from_status(failure: grpc.RpcError, address: str, *, tls: bool, stream: bool) -> BarnabasError:
    status, details = failure.code(), failure.details() or ""
    trailers = _trailers_of(failure)
    if "barnabas-error-code" in trailers:
        return make_error(trailers["barnabas-error-code"], details, trailers.get("barnabas-retriable") == "true")

    # The status comes from the gRPC library, a proxy or the network.
    details = f"{address}: {details}"
    if "status: 413" in details and not stream:
        return make_error("MESSAGE_TOO_LARGE", f"{details}. {_PROXY_HINT}")
    if status is grpc.StatusCode.RESOURCE_EXHAUSTED and "larger than" in details:
        return make_error("MESSAGE_TOO_LARGE", details)
    if status is grpc.StatusCode.UNAUTHENTICATED:
        return make_error("SASL_AUTHENTICATION_FAILED", details)
    if status is grpc.StatusCode.PERMISSION_DENIED:
        return make_error("CLUSTER_AUTHORIZATION_FAILED", details)
    if status is grpc.StatusCode.UNIMPLEMENTED:
        return make_error("UNSUPPORTED_VERSION", f"{details}. Check that the address is that of a Barnabas gateway")
    if status is grpc.StatusCode.DEADLINE_EXCEEDED:
        return make_error("REQUEST_TIMED_OUT", f"{address} did not respond in time", True)
    if "failed to connect" in details and "refused" not in details:
        details += ". Check the TLS settings" if tls else ". If the listener uses TLS, pass tls= to the client"
    return make_error("NETWORK_EXCEPTION", details, True)
