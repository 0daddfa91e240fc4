"""The programs in `released` run against this node, with this package and with the released one."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from conftest import Node
from osier_client import Osier

HERE = Path(__file__).parent
PACKAGES = ["current", "released"]


def released() -> Path:
    if "RELEASED_SDKS" not in os.environ:
        pytest.skip("needs a release")
    project = Path(os.environ["RELEASED_SDKS"]) / "python"
    # Python would silently fall back to the current package.
    assert (project / "osier_client").is_dir()
    return project


def environment(package: str) -> dict[str, str]:
    if package == "current":
        return dict(os.environ)
    return {**os.environ, "PYTHONPATH": str(released())}


def run(program: str, package: str, directory: Path) -> list[str]:
    command = [sys.executable, str(HERE / program)]
    env = environment(package)
    printed = subprocess.check_output(command, env=env, cwd=directory, text=True, timeout=120)
    return printed.splitlines()


def test_every_released_export_is_still_there(tmp_path: Path) -> None:
    before = set(run("exports.py", "released", tmp_path))
    assert "osier_client.aio.TopicHandle.publish(force) is optional" in before
    assert before - set(run("exports.py", "current", tmp_path)) == set()


@pytest.mark.parametrize("package", PACKAGES)
def test_the_released_chat_runs(package: str, tmp_path: Path) -> None:
    assert run("released/chat.py", package, tmp_path) == ["welcome retracted", "404"]


@pytest.mark.parametrize("package", PACKAGES)
def test_the_released_community_runs(package: str, tmp_path: Path) -> None:
    if package == "released" and 'version = "0.2.0"' in (released() / "pyproject.toml").read_text():
        pytest.skip("0.2.0 has no closed spaces")
    assert run("released/community.py", package, tmp_path) == ["guest 1", "1"]


@pytest.mark.parametrize("package", PACKAGES)
def test_the_released_example_shows_a_topic(package: str, node: Node) -> None:
    Osier(node.data_dir).publish("lobby", "hello")
    command = [sys.executable, "-u", str(HERE / "released/example.py")]
    env = {**environment(package), "OSIER_DATA_DIR": str(node.data_dir)}
    with subprocess.Popen(command, env=env, stdout=subprocess.PIPE, text=True) as app:
        try:
            assert app.stdout
            assert next(app.stdout) == "complete\n"
            assert next(app.stdout).endswith(": 'hello'\n")
        finally:
            app.kill()
