"""The platform wheel, installed into an empty environment, and the examples that run on it."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import LOOPBACK, Start, until_shown

PROJECT = Path(__file__).parents[1] / "python"

# The wheel's own program must be found without any help.
ENV = {name: value for name, value in os.environ.items() if not name.startswith("OSIER_")}


def run(*command: str | Path, cwd: Path | None = None, stdin: str = "") -> str:
    done = subprocess.run(command, cwd=cwd, env=ENV, input=stdin, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "Traceback" not in done.stderr, done.stderr
    return done.stdout


def run_example(venv: Path, cwd: Path, source: str, *args: str, stdin: str = "") -> str:
    # By default a node listens on all interfaces, which a test must not.
    local, count = re.subn(r"(start\(data_dir=[^)]+)", rf'\1, listen_p2p="{LOOPBACK}"', source)
    assert count == source.count("Osier.start(") > 0
    return run(venv / "bin/python", "-I", "-c", local, *args, cwd=cwd, stdin=stdin)


@pytest.fixture(scope="module")
def wheel(tmp_path_factory: pytest.TempPathFactory) -> Path:
    out = tmp_path_factory.mktemp("wheel")
    # Debugging symbols would take most of the time to compress.
    run("strip", "-o", out / "osier", os.environ["OSIER_BIN"])
    # With -S, only the standard library is available.
    return Path(run(sys.executable, "-S", PROJECT / "build_wheel.py", out / "osier", out).strip())


@pytest.fixture(scope="module")
def venv(wheel: Path) -> Path:
    venv = wheel.parent / "venv"
    run(sys.executable, "-m", "venv", venv)
    run(venv / "bin/pip", "install", "--disable-pip-version-check", wheel)
    return venv


def test_the_tag_names_the_glibc_that_the_program_needs(wheel: Path) -> None:
    versions = run("readelf", "--version-info", os.environ["OSIER_BIN"])
    minor = max(int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", versions))
    assert wheel.name.endswith(f"-py3-none-manylinux_2_{minor}_{os.uname().machine}.whl")


def test_a_file_that_is_no_program_is_refused(tmp_path: Path) -> None:
    script = PROJECT / "build_wheel.py"
    done = subprocess.run([sys.executable, script, script, tmp_path], capture_output=True)
    assert done.returncode == 1 and b"not a 64-bit Linux program" in done.stderr


def test_the_wheel_installs_the_command_the_types_and_the_licences(venv: Path) -> None:
    assert run(venv / "bin/osier", "--version") == run(os.environ["OSIER_BIN"], "--version")
    (packages,) = venv.glob("lib/python*/site-packages")
    assert (packages / "osier_client/py.typed").exists()
    for name in "LICENSE-APACHE", "LICENSE-MIT":
        (licence,) = packages.glob(f"osier_client-*.dist-info/licenses/{name}")
        assert licence.read_text() == (PROJECT.parents[1] / name).read_text()


def test_the_readmes_examples_run(venv: Path, tmp_path: Path) -> None:
    blocking, with_asyncio = re.findall(
        r"```python\n(.*?)```", (PROJECT / "README.md").read_text(), re.DOTALL
    )
    assert "['welcome'" in run_example(venv, tmp_path, blocking)
    assert "['hello']" in run_example(venv, tmp_path, with_asyncio)


def test_the_chat_joins_a_server_and_creates_one(venv: Path, tmp_path: Path, start: Start) -> None:
    club = start("owner").create_space("club")
    general = club.create_topic("general")
    general.publish("welcome")
    source = (PROJECT / "chat.py").read_text()
    typed = "/older\nhello\noops\n/undo\n"
    assert "'welcome'" in run_example(venv, tmp_path, source, "member", club.ticket(), stdin=typed)
    # The chat may have ended before its messages were out.
    start("member")
    until_shown(general.timeline(), ["welcome", "hello", "retracted"])

    run_example(venv, tmp_path, source, "founder", stdin="first\n")
    assert "'first'" in run_example(venv, tmp_path, source, "founder", stdin="/older\n")
