// Writes two packages to a folder: weir-testing, and a package with the program for one system.
//
// make dist names the program in WEIR_BINARY, and its platform in WEIR_PLATFORM. Otherwise, the
// script builds the program for this system, or for GOOS and GOARCH, which needs Go.
import { execFileSync } from "node:child_process";
import { chmodSync, copyFileSync, cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";

const here = import.meta.dirname;
const repository = resolve(here, "..", "..");
const out = resolve(process.argv[2] ?? ".");
const work = mkdtempSync(join(tmpdir(), "weir-npm-"));

// Go's names of platforms, with those of Node.js.
const platforms = {
  "linux/amd64": ["linux", "x64"],
  "linux/arm64": ["linux", "arm64"],
  "darwin/amd64": ["darwin", "x64"],
  "darwin/arm64": ["darwin", "arm64"],
  "windows/amd64": ["win32", "x64"],
  "windows/arm64": ["win32", "arm64"],
};

function run(cwd, command, ...args) {
  const env = { ...process.env, CGO_ENABLED: "0" };
  const shell = process.platform === "win32"; // npm is a script there
  return execFileSync(command, args, { cwd, env, shell, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] }).trim();
}

function pack(folder, manifest) {
  writeFileSync(join(folder, "package.json"), JSON.stringify(manifest, null, 2));
  run(folder, "npm", "pack", "--silent", "--pack-destination", out);
}

const { scripts, devDependencies, ...manifest } = JSON.parse(readFileSync(join(here, "package.json"), "utf8"));
const source = readFileSync(join(repository, "cmd", "weir", "version.go"), "utf8");
// npm ignores what follows a plus sign.
manifest.version = (process.env.WEIR_VERSION ?? /^const release = "(.+)"$/m.exec(source)[1]).split("+")[0];

function packProgram() {
  const platform = process.env.WEIR_PLATFORM ?? run(repository, "go", "env", "GOOS", "GOARCH").replace(/\s+/, "/");
  const [os, cpu] = platforms[platform];
  const folder = join(work, "program");
  const program = join(folder, "bin", os === "win32" ? "weir.exe" : "weir");
  mkdirSync(join(folder, "bin"), { recursive: true });
  if (process.env.WEIR_BINARY) {
    copyFileSync(process.env.WEIR_BINARY, program);
  } else {
    run(repository, "go", "build", "-trimpath", "-ldflags", "-s -w", "-o", program, "./cmd/weir");
  }
  chmodSync(program, 0o755);
  copyFileSync(process.env.WEIR_LICENSES ?? join(repository, "LICENSE"), join(folder, "LICENSES.txt"));
  const { version, license } = manifest;
  const description = `The program of weir-testing for ${os} on ${cpu}`;
  // With the fields os and cpu, npm would reject a lock file from another platform unless the package
  // were an optional dependency, which it installs in production too.
  pack(folder, { name: `weir-testing-${os}-${cpu}`, version, description, license });
}

function packLibrary() {
  if (!existsSync(join(here, "node_modules", "typescript"))) {
    run(here, "npm", "install", "--no-audit", "--no-fund", "--silent");
  }
  run(here, "npm", "run", "--silent", "build");
  const folder = join(work, "library");
  cpSync(join(here, "dist"), join(folder, "dist"), { recursive: true });
  copyFileSync(join(here, "README.md"), join(folder, "README.md"));
  // It must not depend on the packages with the program: they are not in npm's registry, so anyone
  // could publish packages with their names.
  pack(folder, manifest);
}

try {
  mkdirSync(out, { recursive: true });
  packProgram();
  // make dist calls this script for each platform.
  if (!process.env.WEIR_PLATFORM || !existsSync(join(out, `${manifest.name}-${manifest.version}.tgz`))) {
    packLibrary();
  }
} finally {
  rmSync(work, { recursive: true });
}
