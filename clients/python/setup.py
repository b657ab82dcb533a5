"""Builds the package, and generates barnabas.v1 from proto/ of the same clone."""

import re
from pathlib import Path

import grpc_tools
from grpc_tools import protoc
from setuptools import setup

here = Path(__file__).resolve().parent
proto = here.parent.parent / "proto"
generated = here / "src" / "barnabas" / "v1"


def without_version_checks(code: str) -> str:
    """Generated code demands its generator's release, but uses only interfaces that the oldest supported one has."""
    code = re.sub(r"^from google\.protobuf import runtime_version.*\n", "", code, flags=re.M)
    code = re.sub(r"^_runtime_version\.ValidateProtobufRuntimeVersion\([^)]*\)\n", "", code, flags=re.M)
    return re.sub(r"^GRPC_GENERATED_VERSION = .*$", "GRPC_GENERATED_VERSION = '1.63.0'", code, flags=re.M)


# A source distribution has no proto/ next to it. It contains the generated code instead.
if (proto / "barnabas" / "v1").is_dir():
    files = sorted(str(file.relative_to(proto)) for file in (proto / "barnabas" / "v1").glob("*.proto"))
    outputs = [f"--{kind}_out={here / 'src'}" for kind in ("python", "pyi", "grpc_python")]
    well_known = Path(grpc_tools.__file__).parent / "_proto"
    if protoc.main(["protoc", f"-I{proto}", f"-I{well_known}", *outputs, *files]) != 0:
        raise SystemExit(f"Cannot generate code from {proto}.")
    for file in generated.glob("*_pb2*.py"):
        file.write_text(without_version_checks(file.read_text()))
    (generated / "__init__.py").write_text('"""Messages and stubs generated from proto/barnabas/v1."""\n')
elif not generated.is_dir():
    raise SystemExit(f"Cannot find {proto}. Install from a complete clone, a git URL or a built package.")

setup(
    packages=["barnabas", "barnabas.v1"],
    package_dir={"": "src"},
    package_data={"": ["*.pyi", "py.typed"]},
    # In a copied clone, the files of an earlier build can look newer than their sources, and would be installed.
    options={"build_py": {"force": True}},
)
