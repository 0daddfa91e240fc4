"""Third-party generators on the `/openapi.json` of a running node."""

import json
import os
import re
import subprocess
import sys
from importlib import import_module
from pathlib import Path
from typing import Any

import httpx
import pytest
from conftest import Node
from osier_client import Osier

CLIENTS = Path(__file__).parents[1]
TOOLS = [
    Path(sys.executable).parent,
    # First, so that `tsc` is the SDK's.
    CLIENTS / "typescript/node_modules/.bin",
    CLIENTS / "tests/node_modules/.bin",
]
ENV = {
    **os.environ,
    "PATH": os.pathsep.join([*map(str, TOOLS), os.environ["PATH"]]),
    "REDOCLY_TELEMETRY": "off",
    "REDOCLY_SUPPRESS_UPDATE_NOTICE": "true",
}


def run(command: str) -> str:
    done = subprocess.run(command.split(), env=ENV, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


@pytest.fixture(autouse=True)
def document(node: Node, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    monkeypatch.chdir(tmp_path)
    response = httpx.get(f"{node.url}/openapi.json", trust_env=False)
    Path("openapi.json").write_bytes(response.content)
    return response.json()


def test_redocly_has_no_errors_or_warnings() -> None:
    run("redocly lint --extends recommended-strict openapi.json")


def test_openapi_typescript_output_compiles() -> None:
    run("openapi-typescript openapi.json -o api.ts")
    run("tsc --strict --noEmit --skipLibCheck --lib es5 api.ts")


def test_openapi_python_client_works(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    log = run("openapi-python-client generate --path openapi.json --meta none --output-path made")
    # The generator supports few media types. Any other warning means that something is missing.
    assert "Unable to" not in log, log
    assert log.count("WARNING") == log.count("Unsupported content"), log

    monkeypatch.syspath_prepend(Path.cwd())
    models = import_module("made.models")
    token = (node.data_dir / "api.token").read_text()
    client = import_module("made").AuthenticatedClient(
        node.url, token, httpx_args={"trust_env": False}
    )
    publish = import_module("made.api.entries.post_topics_t_entries").sync
    assert publish("lobby", client=client, body=models.Publish(["hello"])).hashes
    assert import_module("made.api.topics.get_topics").sync(client=client).topics[0].entries == 1
    stream = Osier(node.data_dir).follow("lobby")
    assert models.StateMessage.from_dict(next(stream)).status.complete
    assert models.EntryMessage.from_dict(next(stream)).entry.items[0].text == "hello"


def test_the_packages_types_are_current(document: Any) -> None:
    schemas = document["components"]["schemas"]
    # `oneOf` says the same, as a plain union.
    del schemas["Message"]["allOf"]
    names = ["Topic", "Message", "Roster", "Leftover", "LinkPreview", "IssuedToken"]
    for name in names:
        names += set(re.findall(r"schemas/(\w+)", json.dumps(schemas[name]))) - set(names)
    document["components"]["schemas"] = {name: schemas[name] for name in sorted(names)}
    Path("used.json").write_text(json.dumps({**document, "paths": {}}))
    run("openapi-typescript used.json -o schema.ts")
    run(
        "datamodel-codegen --input used.json --input-file-type openapi --output schema.py"
        " --output-model-type typing.TypedDict --target-python-version 3.11"
        " --disable-timestamp --formatters ruff-format"
    )
    for path in CLIENTS / "typescript/src/schema.ts", CLIENTS / "python/osier_client/schema.py":
        generated = Path(path.name).read_text()
        if os.getenv("UPDATE_SCHEMA"):
            path.write_text(generated)
        assert path.read_text() == generated, "run again with UPDATE_SCHEMA=1"
