"""Finds the program ``weir``."""

import errno
import os
import platform
import shutil
import subprocess
import sys
from pathlib import Path

from weir_testing._errors import WeirError

VARIABLE = "WEIR_BINARY"

_bundled = Path(__file__).parent / "bin" / ("weir.exe" if os.name == "nt" else "weir")


def find_program(named: str | os.PathLike[str] | None) -> str:
    """Return the program that the user names, or else the package's own, or the one in the PATH."""
    named = named or os.environ.get(VARIABLE)
    if named:
        return os.fspath(named)
    if _bundled.exists():
        return str(_bundled)
    if found := shutil.which("weir"):
        return found
    raise WeirError(
        f"there is no weir binary for {platform.system()} {platform.machine()}: neither in this "
        f"package ({_bundled}) nor in the PATH. Build it with make build, and set "
        f"{VARIABLE} to its path. If the package included the binary, an antivirus program may "
        "have removed it"
    )


def main() -> None:
    """Be the command ``weir``. It never searches the PATH, where it would find itself."""
    try:
        if os.name == "nt":  # there, exec would return to the shell before the program has ended
            sys.exit(subprocess.call([_bundled, *sys.argv[1:]]))
        os.execv(_bundled, ["weir", *sys.argv[1:]])
    except OSError as error:
        sys.exit(f"cannot run {_bundled}: {error.strerror}; reinstall weir-testing")


def explain(program: str, error: OSError) -> str:
    """Say why the system cannot run the program."""
    if error.errno == errno.ENOENT:
        reason = (
            f"the file does not exist. Correct the variable {VARIABLE}. An antivirus program may "
            "have removed the file"
        )
    elif error.errno == errno.EACCES:
        reason = "it is not executable, or its disk is mounted with the option noexec"
    elif error.errno == errno.ENOEXEC:
        reason = f"it is not a binary for {platform.system()} {platform.machine()}"
    else:
        reason = str(error)
    return f"the program {program} cannot run: {reason}"
