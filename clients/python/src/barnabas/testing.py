"""Starts a real Barnabas node for tests. With pytest, use the fixtures in barnabas.pytest_plugin."""

from __future__ import annotations

import contextlib
import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

_START_TIMEOUT = 120.0
_STOP_TIMEOUT = 15.0
_REPORT = re.compile(rb'{("error"|.*"bootstrap"):')


def find_command() -> list[str]:
    """Looks for `barnabas` in node_modules/.bin of the current directory and its parents, then on PATH."""
    here = Path.cwd()
    folders = [str(folder / "node_modules" / ".bin") for folder in (here, *here.parents)]
    found = shutil.which("barnabas", path=os.pathsep.join([*folders, os.environ.get("PATH", "")]))
    if found is None:
        raise FileNotFoundError("Cannot find the barnabas command. Add a clone's bin/ to PATH, or install it with npm.")
    return [found]


class Node:
    """A node with all roles, on free loopback ports and with a temporary data directory.

    It ends with `close`, or with the test process.
    """

    address: str
    """The host:port of its gateway. It changes with each `reset`."""

    def __init__(
        self, config: Mapping[str, str | int | bool] | None = None, *, command: Sequence[str] | None = None
    ) -> None:
        """`config` has the node's configuration keys. `command` replaces the search for the barnabas command."""
        self._command = list(command or find_command())
        self._config = {key: str(v).lower() if isinstance(v, bool) else v for key, v in (config or {}).items()}
        self._directory = Path(tempfile.mkdtemp(prefix="barnabas-"))
        self._process: subprocess.Popen[bytes] | None = None
        self._data = str(self._directory / "data")
        self.address = "127.0.0.1:0"
        self._is_legacy = False
        try:
            self._start_first()
        except BaseException:
            self.close()
            raise

    @property
    def log(self) -> str:
        """The node's warnings and errors so far."""
        return (self._directory / "log").read_text(errors="replace")

    def _start_first(self) -> None:
        try:
            self.start()
        except RuntimeError:
            if "unknown command 'test-server'" not in self.log:
                raise
            self._is_legacy = True
            (self._directory / "log").unlink()
            self.start()

    def _arguments(self) -> list[str]:
        port = ["--port", self.address.rpartition(":")[2]]
        if not self._is_legacy:
            return ["test-server", *port]
        ports = {
            "gateway.listeners": port,
            "listeners": ["--broker-port", "0"],
            "controller.listeners": ["--controller-port", "0"],
        }
        flags = [word for key, flag in ports.items() if key not in self._config for word in flag]
        return ["start", "--json", "--stop-with-stdin", "--log-level", "warn", "--http-port", "0", *flags]

    def start(self) -> None:
        """Starts the node again after `stop`, with the same address and data."""
        if self._process is not None:
            return
        arguments = [*self._arguments(), "--data-dir", self._data]
        arguments += [word for key, value in self._config.items() for word in ("--set", f"{key}={value}")]
        environment = {name: value for name, value in os.environ.items() if not name.startswith("BARNABAS_")}
        with (self._directory / "log").open("ab") as log:
            self._process = process = subprocess.Popen(
                self._command + arguments, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, env=environment
            )
        self._read_report(process, "start")

    def reset(self) -> None:
        """Replaces the node with an empty one at a new `address`, which clients of earlier tests do not know.

        Starts the node if it is stopped.
        """
        if self._is_legacy:
            raise RuntimeError(f"{self._command[-1]} is too old to reset a node. Upgrade it.")
        self.start()
        process = self._process
        assert process is not None and process.stdin is not None
        with contextlib.suppress(OSError):  # The process has ended, which is reported below with its log.
            os.write(process.stdin.fileno(), b"reset\n")
        self._read_report(process, "reset")

    def _read_report(self, process: subprocess.Popen[bytes], action: str) -> None:
        assert process.stdout is not None
        timer = threading.Timer(_START_TIMEOUT, process.kill)
        timer.start()
        try:
            line = next((line for line in process.stdout if _REPORT.match(line)), None)
        finally:
            timer.cancel()
        if line is None:
            self.stop()
            raise RuntimeError(f"The Barnabas node did not {action}:\n{self.log}")
        report = json.loads(line)
        if "error" in report:
            raise RuntimeError(f"The Barnabas node did not {action}: {report['error']}")
        self.address, self._data = report["bootstrap"], report.get("dataDir", self._data)

    def stop(self) -> None:
        """Stops the node gracefully and keeps its data."""
        process, self._process = self._process, None
        if process is not None:
            try:
                process.communicate(timeout=_STOP_TIMEOUT)  # Closes its standard input, which stops it.
            except subprocess.TimeoutExpired:
                process.kill()
                process.communicate()

    def close(self) -> None:
        """Stops the node and deletes its data."""
        self.stop()
        shutil.rmtree(self._directory, ignore_errors=True)

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
