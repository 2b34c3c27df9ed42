"""Puts the program into the wheel, which is then for one platform.

make dist names the program in WEIR_BINARY, and its platform in WEIR_PLATFORM. Otherwise, the hook
builds the program if Go is there. A wheel without the program works too: it looks for the program
in WEIR_BINARY and in the PATH when a test starts a broker.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

repository = Path(__file__).parents[2]

# The program is static, so it needs neither glibc nor musl. Go 1.27 needs macOS 13.
tags = {
    "linux/amd64": "manylinux2014_x86_64.manylinux_2_17_x86_64.musllinux_1_1_x86_64",
    "linux/arm64": "manylinux2014_aarch64.manylinux_2_17_aarch64.musllinux_1_1_aarch64",
    "darwin/amd64": "macosx_13_0_x86_64",
    "darwin/arm64": "macosx_13_0_arm64",
    "windows/amd64": "win_amd64",
    "windows/arm64": "win_arm64",
}


class ProgramHook(BuildHookInterface):  # type: ignore[type-arg]
    """Adds the program to a wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Find or build the program before hatchling writes the wheel."""
        if version == "editable":
            return
        program = os.environ.get("WEIR_BINARY")
        platform = os.environ.get("WEIR_PLATFORM") or go("env", "GOOS", "GOARCH").replace("\n", "/")
        if not program and platform:
            self.folder = tempfile.mkdtemp(prefix="weir-wheel-")
            program = str(Path(self.folder) / "weir")
            go("build", "-trimpath", "-ldflags", "-s -w", "-o", program, "./cmd/weir")
        if not program or not platform:
            self.app.display_warning("Go is not installed, so the package has no weir binary")
            return
        if platform not in tags:
            self.app.display_warning(f"there is no wheel for {platform}")
            return
        suffix = ".exe" if platform.startswith("windows/") else ""
        build_data["force_include"][program] = f"weir_testing/bin/weir{suffix}"
        # Not in pyproject.toml: without the program, the command would hide or overwrite the weir
        # that is in the PATH.
        self.metadata.core.scripts["weir"] = "weir_testing._program:main"
        licenses = os.environ.get("WEIR_LICENSES", str(repository / "LICENSE"))
        build_data["force_include"][licenses] = "weir_testing/bin/LICENSES.txt"
        build_data["pure_python"] = False
        build_data["tag"] = f"py3-none-{tags[platform]}"

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        """Remove the program that initialize has built."""
        del version, build_data, artifact_path
        if folder := getattr(self, "folder", None):
            shutil.rmtree(folder)


def go(*arguments: str) -> str:
    """Run the go command in the repository. Without Go, the result is empty."""
    if not shutil.which("go"):
        return ""
    done = subprocess.run(
        ["go", *arguments],
        cwd=repository,
        env={**os.environ, "CGO_ENABLED": "0"},
        stdout=subprocess.PIPE,
        text=True,
    )
    if done.returncode != 0:
        sys.exit(f"go {arguments[0]} failed: see above")
    return done.stdout.strip()
