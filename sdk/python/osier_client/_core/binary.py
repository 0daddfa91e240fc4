"""Finds the program `osier`."""

import os
import shutil
import sys
from pathlib import Path

from .error import OsierError

# Only a wheel from build_wheel.py has this file.
_BUNDLED = Path(__file__).parents[1] / "bin" / "osier"


def find_binary(named: str | Path | None) -> str:
    named = named or os.getenv("OSIER_BIN")
    if named:
        found = shutil.which(Path(named).expanduser().absolute()) or shutil.which(named)
        if found is None:
            hint = "check the argument `binary` and the variable OSIER_BIN"
            error = f"cannot start a node: {named} is not an executable file"
            raise OsierError(error, hint, code="no_binary")
        return found
    if _BUNDLED.exists():
        return str(_BUNDLED)
    found = shutil.which("osier")
    if found is None:
        error = "cannot start a node: the program `osier` is neither in this package nor on PATH"
        hint = "install the wheel for your platform, or set OSIER_BIN to its path"
        raise OsierError(error, hint, code="no_binary")
    return found


def run_bundled() -> None:
    """The command `osier` that the platform wheel installs."""
    os.execv(_BUNDLED, ["osier", *sys.argv[1:]])
