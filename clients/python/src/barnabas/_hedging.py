"""Keeps calls moving through a proxy that still sends some of them to a frozen gateway.

A client cannot choose the gateway behind a proxy, so it would wait for a full timeout on every other call. For a minute
after a call has had no response:

- A unary call that is safe to repeat is hedged: further copies follow at growing intervals, and the first outcome
  counts. The earlier copies stay open, so a gateway that is only slow can still finish.
- Streams and transactions, which must not run twice at once, are abandoned early and retried.

On a cluster that is only slow, extra calls would add to the overload. All waits therefore grow with the usual latency.
When every call times out, the measures stop and retries slow down, so that the gateways can work off their backlog.
"""

from __future__ import annotations

import time

MIN_DELAY = 0.25
_MAX_LATENCY = 5.0
_OVERLOAD_TIMEOUTS = 10
_MAX_OVERLOAD_PAUSE = 6.0
_ACTIVE_SECONDS = 60.0
_HEDGED = {
    "AuthenticationService/Authenticate",  # Only used for SCRAM, which keeps no state on a server.
    "GroupService/DescribeGroups",
    "GroupService/FetchOffsets",
    "LogService/ListOffsets",
    "LogService/Produce",  # The copies share a request id.
    "MetadataService/GetMetadata",
    "SchemaService/GetSchema",
}


class Hedging:
    def __init__(self) -> None:
        self._active_until = 0.0
        self._latency = 0.0
        self._timeouts = 0

    def note_latency(self, seconds: float) -> None:
        """Records how long one copy of a call, or the headers of a stream, took."""
        self._latency = min(_MAX_LATENCY, (self._latency + seconds) / 2)
        self._timeouts = 0

    def note_timeout(self) -> float:
        """Returns the seconds to add to the pause before the next attempt."""
        self._timeouts += 1
        return min(_MAX_OVERLOAD_PAUSE, max(0, self._timeouts - _OVERLOAD_TIMEOUTS) / 2)

    def note_all_copies_late(self) -> None:
        """One frozen gateway rarely gets every copy, so the cluster is probably slow."""
        self._latency = min(_MAX_LATENCY, self.delay())

    def delay(self) -> float:
        """Seconds before the second copy of a call. The delay doubles with each copy."""
        return max(MIN_DELAY, 2 * self._latency)

    def activate(self) -> None:
        """Records that a call had no response, or that a stream fell silent."""
        self._active_until = time.monotonic() + _ACTIVE_SECONDS

    def is_active(self) -> bool:
        return time.monotonic() < self._active_until and self._timeouts < _OVERLOAD_TIMEOUTS

    def hedges(self, method: str) -> bool:
        return method in _HEDGED and self.is_active()

    def short_timeout(self, usual: float, failures: int) -> float:
        """The timeout of an attempt that is abandoned early. It doubles after every third failure."""
        return max(2 * self.delay(), 3 * usual) * 2.0 ** min(failures // 3, 10)
