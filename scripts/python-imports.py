"""Fails if modules of the Python library import each other in a cycle, even only for types or inside a function."""

import ast
import sys
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

SOURCES = Path(__file__).resolve().parent.parent / "clients" / "python" / "src"
MODULES = {
    ".".join(file.relative_to(SOURCES).with_suffix("").parts).removesuffix(".__init__"): file
    for file in sorted(SOURCES.rglob("*.py"))
}


def imports_of(file: Path) -> Iterator[str]:
    package = ".".join(file.parent.relative_to(SOURCES).parts)
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            base = resolve_name("." * node.level + (node.module or ""), package)
            yield from (name if (name := f"{base}.{alias.name}") in MODULES else base for alias in node.names)


if not MODULES:
    sys.exit(f"No Python modules were found in {SOURCES}.")
try:
    TopologicalSorter({name: list(imports_of(file)) for name, file in MODULES.items()}).prepare()
except CycleError as error:
    sys.exit(f"Import cycle: {' -> '.join(reversed(error.args[1]))}. Move the shared names to a lower module.")
