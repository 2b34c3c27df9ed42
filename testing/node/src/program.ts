import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { delimiter, join } from "node:path";

const file = process.platform === "win32" ? "weir.exe" : "weir";
const platform = `${process.platform}-${process.arch}`;

/**
 * Returns the program that the user names, or else the one of the package for this platform, or
 * the one in the PATH.
 */
export function findProgram(named?: string): string {
  const given = named ?? process.env.WEIR_BINARY;
  if (given) {
    return given;
  }
  const packageName = `weir-testing-${platform}`;
  try {
    return createRequire(__filename).resolve(`${packageName}/bin/${file}`);
  } catch {
    // The package is not installed.
  }
  for (const folder of (process.env.PATH ?? "").split(delimiter)) {
    // npm puts this package's own command first in the PATH.
    if (folder && !folder.endsWith(join("node_modules", ".bin")) && existsSync(join(folder, file))) {
      return join(folder, file);
    }
  }
  throw new Error(
    `there is no weir binary for ${platform}: the package ${packageName} is not installed, or an ` +
      "antivirus program has removed its file. Install the package from its .tgz file, as Weir's " +
      "docs/stack/node.md says, or set WEIR_BINARY to the path of the binary",
  );
}

/** Says why the system cannot run the program. */
export function explain(program: string, error: NodeJS.ErrnoException): string {
  let reason = error.message;
  if (!existsSync(program)) {
    reason =
      "the file does not exist. Correct the variable WEIR_BINARY. An antivirus program may have " +
      "removed the file";
  } else if (error.code === "EACCES") {
    reason = "it is not executable, or its disk is mounted with the option noexec";
  }
  return `the program ${program} cannot run: ${reason}`;
}
