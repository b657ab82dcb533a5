"""
A plugin for pytest: tells main.ts what became of each test, as a line of JSON in the file that $OUTCOMES names, and keeps
the tests on this machine. Other addresses cannot be reached, and other names have none.
"""

import ipaddress
import json
import os
import socket

told = open(os.environ["OUTCOMES"], "w", buffering=1)
settled = set()


def pytest_runtest_logstart(nodeid):
    told.write(json.dumps({"begins": nodeid}) + "\n")


def pytest_runtest_logreport(report):
    # A test has three phases, of which each may fail or be skipped.
    if report.nodeid in settled:
        return
    if report.failed:
        settled.add(report.nodeid)
        tell(report, "failed", getattr(report.longrepr, "reprcrash", None) or report.longrepr)
    elif report.skipped:
        settled.add(report.nodeid)
        tell(report, "skipped", report.longrepr[2] if isinstance(report.longrepr, tuple) else report.longrepr)
    elif report.when == "teardown":
        tell(report, "passed", "")


def tell(report, result, message):
    text = getattr(message, "message", None) or str(message)
    told.write(json.dumps({"test": report.nodeid, "result": result, "message": text}) + "\n")


def is_here(host):
    if host in (None, "", "localhost", b"localhost"):
        return True
    try:
        return ipaddress.ip_address(host.decode() if isinstance(host, bytes) else host).is_loopback
    except ValueError:
        return False


def keep_here(connect):
    def guarded(self, address):
        if self.family in (socket.AF_INET, socket.AF_INET6) and not is_here(address[0]):
            raise ConnectionRefusedError(f"{address[0]} is not this machine")
        return connect(self, address)

    return guarded


def look_up(host, *args, **options):
    if not is_here(host):
        raise socket.gaierror(socket.EAI_NONAME, f"{host} is not this machine")
    return looked_up(host, *args, **options)


looked_up, socket.getaddrinfo = socket.getaddrinfo, look_up
socket.socket.connect = keep_here(socket.socket.connect)
socket.socket.connect_ex = keep_here(socket.socket.connect_ex)
