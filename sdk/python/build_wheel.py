"""Builds a wheel that contains the program: python3 build_wheel.py BINARY OUT_DIR

It prints the wheel's path, and needs only the standard library. BINARY must be a Linux program.
"""

import base64
import hashlib
import struct
import sys
import tomllib
import zipfile
from pathlib import Path
from typing import Any, NamedTuple

PROJECT = Path(__file__).parent

# By the field `e_machine` of a 64-bit little-endian ELF file.
ARCHITECTURES = {62: "x86_64", 183: "aarch64"}

# A manylinux wheel may rely on these, and on the dynamic loader (PEP 599).
SYSTEM_LIBRARIES = {
    "libc.so.6",
    "libdl.so.2",
    "libgcc_s.so.1",
    "libm.so.6",
    "libpthread.so.0",
    "librt.so.1",
    "libutil.so.1",
}

# The oldest glibc for which pip knows a tag on all of these architectures.
GLIBC_MINOR_MIN = 17

SHT_DYNAMIC = 6
SHT_GNU_VERNEED = 0x6FFFFFFE
DT_NEEDED = 1


class Section(NamedTuple):
    kind: int
    offset: int
    size: int
    link: int
    info: int


def build(binary: Path, out_dir: Path) -> Path:
    project = tomllib.loads((PROJECT / "pyproject.toml").read_text())["project"]
    program = binary.read_bytes()
    platforms = platform_tags(program)
    stem = f"osier_client-{project['version']}"
    info = f"{stem}.dist-info"

    files = {"osier_client/bin/osier": program}
    for source in sorted((PROJECT / "osier_client").rglob("*")):
        if source.suffix in (".py", ".typed"):
            files[source.relative_to(PROJECT).as_posix()] = source.read_bytes()
    for name in project["license-files"]:
        files[f"{info}/licenses/{name}"] = (PROJECT / name).read_bytes()
    files[f"{info}/METADATA"] = metadata(project).encode()
    files[f"{info}/WHEEL"] = wheel_file(platforms).encode()
    command = b"[console_scripts]\nosier = osier_client._core.binary:run_bundled\n"
    files[f"{info}/entry_points.txt"] = command
    files[f"{info}/RECORD"] = record(files, info).encode()

    out_dir.mkdir(parents=True, exist_ok=True)
    wheel = out_dir / f"{stem}-py3-none-{'.'.join(platforms)}.whl"
    with zipfile.ZipFile(wheel, "w") as archive:
        for name, content in files.items():
            # A ZipInfo has a fixed date, so the same input gives the same wheel.
            member = zipfile.ZipInfo(name)
            mode = 0o100755 if content is program else 0o100644
            member.external_attr = mode << 16
            archive.writestr(member, content, zipfile.ZIP_DEFLATED)
    return wheel


def metadata(project: dict[str, Any]) -> str:
    lines = [
        "Metadata-Version: 2.4",
        f"Name: {project['name']}",
        f"Version: {project['version']}",
        f"Summary: {project['description']}",
        f"Requires-Python: {project['requires-python']}",
        f"License-Expression: {project['license']}",
        *(f"License-File: {name}" for name in project["license-files"]),
        *(f"Requires-Dist: {requirement}" for requirement in project["dependencies"]),
        "Description-Content-Type: text/markdown",
    ]
    readme: str = (PROJECT / project["readme"]).read_text(encoding="utf-8")
    return "\n".join(lines) + "\n\n" + readme


def wheel_file(platforms: list[str]) -> str:
    lines = ["Wheel-Version: 1.0", "Generator: build_wheel.py", "Root-Is-Purelib: false"]
    lines += [f"Tag: py3-none-{platform}" for platform in platforms]
    return "\n".join(lines) + "\n"


def record(files: dict[str, bytes], info: str) -> str:
    lines = []
    for name, content in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=")
        lines.append(f"{name},sha256={digest.decode()},{len(content)}\n")
    return "".join(lines) + f"{info}/RECORD,,\n"


def platform_tags(program: bytes) -> list[str]:
    """The platforms on which the program runs, by its architecture and the libraries it needs."""
    if not program.startswith(b"\x7fELF\x02\x01"):
        raise ValueError("it is not a 64-bit Linux program")
    (machine,) = struct.unpack_from("<H", program, 18)
    if machine not in ARCHITECTURES:
        raise ValueError(f"it is built for neither {' nor '.join(ARCHITECTURES.values())}")
    architecture = ARCHITECTURES[machine]
    sections = read_sections(program)
    libraries = needed_libraries(program, sections)
    if not libraries:
        return [f"manylinux_2_{GLIBC_MINOR_MIN}_{architecture}", f"musllinux_1_1_{architecture}"]
    if not all(name in SYSTEM_LIBRARIES or name.startswith("ld-linux") for name in libraries):
        # This tag promises nothing about other machines.
        return [f"linux_{architecture}"]
    minor = GLIBC_MINOR_MIN
    for version in needed_versions(program, sections):
        if version.startswith("GLIBC_2."):
            minor = max(minor, int(version.split(".")[1]))
        elif version == "GLIBC_ABI_DT_RELR":
            minor = max(minor, 36)
        elif version.startswith("GLIBC_"):
            return [f"linux_{architecture}"]
    return [f"manylinux_2_{minor}_{architecture}"]


def read_sections(program: bytes) -> list[Section]:
    (table,) = struct.unpack_from("<Q", program, 40)
    size, count = struct.unpack_from("<HH", program, 58)
    if count == 0:
        raise ValueError("it has no section table, so the libraries that it needs are unknown")
    offsets = range(table, table + count * size, size)
    return [Section(*struct.unpack_from("<4xI16xQQII", program, offset)) for offset in offsets]


def needed_libraries(program: bytes, sections: list[Section]) -> list[str]:
    names = []
    for section in sections:
        if section.kind != SHT_DYNAMIC:
            continue
        table = program[section.offset : section.offset + section.size]
        for tag, value in struct.iter_unpack("<qQ", table):
            if tag == DT_NEEDED:
                names.append(read_string(program, sections[section.link].offset + value))
    return names


def needed_versions(program: bytes, sections: list[Section]) -> list[str]:
    """Walks a linked list of libraries, each with a linked list of symbol versions."""
    versions = []
    for section in sections:
        if section.kind != SHT_GNU_VERNEED:
            continue
        library = section.offset
        for _ in range(section.info):
            count, first, next_library = struct.unpack_from("<2xH4xII", program, library)
            version = library + first
            for _ in range(count):
                name, next_version = struct.unpack_from("<8xII", program, version)
                versions.append(read_string(program, sections[section.link].offset + name))
                version += next_version
            library += next_library
    return versions


def read_string(program: bytes, offset: int) -> str:
    return program[offset : program.index(b"\0", offset)].decode()


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit("usage: python3 build_wheel.py BINARY OUT_DIR")
    try:
        print(build(Path(sys.argv[1]), Path(sys.argv[2])))
    except (OSError, ValueError, struct.error) as error:
        sys.exit(f"cannot build a wheel with {sys.argv[1]}: {error}")


if __name__ == "__main__":
    main()
