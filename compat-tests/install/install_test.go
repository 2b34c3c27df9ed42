package install

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// dist builds the files of a release for this platform and others, and returns their directory.
func dist(t *testing.T, version string, others ...string) string {
	t.Helper()
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	out := t.TempDir()
	platforms := strings.Join(append(others, runtime.GOOS+"/"+runtime.GOARCH), ",")
	run(t, root, nil, "go", "run", "./internal/repo/dist", "-out", out, "-platforms", platforms, "-version", version)
	return out
}

// run runs a command, which must succeed, and returns what it prints.
func run(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out)
}

// only returns the only file that matches a pattern.
func only(t *testing.T, pattern ...string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(pattern...))
	if err != nil || len(files) != 1 {
		t.Fatalf("%s matches %q, want a single file", filepath.Join(pattern...), files)
	}
	return files[0]
}

// quickStart starts a broker with the command, and runs the lines of the README's quick start that
// write and read records.
func quickStart(t *testing.T, dir, command string, args ...string) {
	t.Helper()
	cmd := exec.Command(command, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:0", "KAFKA_LOG_DIRS="+t.TempDir())
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	compat.Begin(t, cmd)
	ready, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("%s did not become ready: %v", command, err)
	}
	address := regexp.MustCompile(`127\.0\.0\.1:[0-9]+`).FindString(ready)
	if address == "" {
		t.Fatalf("the ready line names no address: %q", ready)
	}
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	readme, err := os.ReadFile(filepath.Join(root, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile(`(?m)^    seq .*\n(    .*\n)+`).FindString(string(readme))
	block = regexp.MustCompile(`bin/weir [a-z]+`).ReplaceAllStringFunc(block, func(call string) string {
		return strings.Replace(call, "bin/weir", command, 1) + " -b " + address
	})
	for range 2 { // people run it again
		if got := run(t, t.TempDir(), nil, "sh", "-ec", block); !strings.HasSuffix(got, "the same\n") {
			t.Errorf("the README's quick start printed %q", got)
		}
	}
}

// The archive contains a binary that needs nothing else, and its checksum is right.
func TestArchive(t *testing.T) {
	out := dist(t, "1.2.3-test")
	run(t, out, nil, "sha256sum", "--check", "--strict", "SHA256SUMS")
	if bill, err := os.ReadFile(only(t, out, "*.cdx.json")); err != nil || !strings.Contains(string(bill), "pkg:golang/github.com/tidwall/wal@") {
		t.Errorf("the SBOM does not list the libraries (error: %v):\n%.300s", err, bill)
	}
	dir := t.TempDir()
	run(t, dir, nil, "tar", "xzf", only(t, out, "weir-*.tar.gz"))
	binary := only(t, dir, "weir-1.2.3-test-*", "weir")
	if got := run(t, dir, nil, binary, "version"); !strings.HasPrefix(got, "weir 1.2.3-test, ") {
		t.Errorf("weir version printed %q", got)
	}
	if _, err := os.Stat(filepath.Join(filepath.Dir(binary), "docs", "operate/image.md")); err != nil {
		t.Errorf("the pages of the README are not in the archive: %v", err)
	}
	quickStart(t, dir, binary, "broker")
}

// The Debian package installs a service with a user of its own, and a newer package keeps the
// settings that the administrator has changed.
func TestDebianPackage(t *testing.T) {
	if _, err := exec.LookPath("dpkg"); err != nil || os.Getuid() != 0 {
		t.Skip("installing a package needs dpkg and the user root")
	}
	dir := t.TempDir() // the root directory of another system
	for _, d := range []string{"etc", "var/lib/dpkg/info", "var/lib/dpkg/updates"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for name, text := range map[string]string{"etc/passwd": "root:x:0:0:root:/root:/bin/sh\n", "etc/group": "root:x:0:\n", "etc/shadow": "", "etc/gshadow": "", "var/lib/dpkg/status": ""} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	install := func(version string) {
		run(t, dir, []string{"DEBIAN_FRONTEND=noninteractive"}, "dpkg", "--root="+dir, "--force-script-chrootless", "--force-depends", "--force-confold",
			"--install", only(t, dist(t, version), "weir_*.deb"))
	}
	install("1.2.3-test")
	settings := filepath.Join(dir, "etc/weir/server.properties")
	text, err := os.ReadFile(settings)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(settings, append(text, "log.retention.hours=7\n"...), 0o644); err != nil {
		t.Fatal(err)
	}
	install("1.2.4")
	if text, err := os.ReadFile(settings); err != nil || !strings.Contains(string(text), "hours=7") {
		t.Errorf("the newer package did not keep the settings (error: %v):\n%s", err, text)
	}
	users, err := os.ReadFile(filepath.Join(dir, "etc/passwd"))
	if err != nil || strings.Count(string(users), "\nweir:") != 1 {
		t.Errorf("want a single user weir (error: %v):\n%s", err, users)
	}
	if info, err := os.Stat(filepath.Join(dir, "var/lib/weir")); err != nil || info.Mode().Perm() != 0o750 {
		t.Errorf("/var/lib/weir: %v, %v", info, err)
	}
	unit, err := os.ReadFile(filepath.Join(dir, "usr/lib/systemd/system/weir.service"))
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(unit), "\nStartLimitIntervalSec=0\n") {
		t.Error("systemd gives up after some failures of the service")
	}
	start := regexp.MustCompile(`(?m)^ExecStart=(.*)$`).FindStringSubmatch(string(unit))
	command := strings.Fields(start[1]) // before the replacement, because dir can contain spaces
	for i := range command {
		command[i] = strings.NewReplacer("/usr/bin/", dir+"/usr/bin/", "/etc/weir/", dir+"/etc/weir/").Replace(command[i])
	}
	if got := run(t, dir, nil, command[0], "version"); !strings.HasPrefix(got, "weir 1.2.4, ") {
		t.Errorf("weir version printed %q", got)
	}
	quickStart(t, dir, command[0], command[1:]...)
}

// The manual's commands install Weir from a git address.
func TestGitAddress(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(root, "docs", "start/install.md"))
	if err != nil {
		t.Fatal(err)
	}
	commands := regexp.MustCompile("(?ms)^```sh\n(git clone [^`]*make -C weir install\n)```$").FindStringSubmatch(string(page))
	if commands == nil {
		t.Fatal("docs/start/install.md does not say how to install from a git address")
	}
	dir, prefix := t.TempDir(), t.TempDir()
	env := append(compat.InsteadOfReadme(compat.Publish(t, root)), "PREFIX="+prefix)
	sudo := `sudo() { "$@"; }`
	if os.Getuid() == 0 {
		sudo = `sudo() { SUDO_UID=65534 SUDO_GID=65534 "$@"; }`
	}
	run(t, dir, env, "sh", "-exc", sudo+"\n"+commands[1])
	if owner := run(t, dir, nil, "stat", "-c", "%u", "weir/bin", "weir/bin/weir"); os.Getuid() == 0 && owner != "65534\n65534\n" {
		t.Errorf("the files in bin belong to the users %q: the user who has called sudo cannot build again", owner)
	}
	if err := os.RemoveAll(filepath.Join(dir, "weir")); err != nil {
		t.Fatal(err)
	}
	binary := filepath.Join(prefix, "bin", "weir")
	if got := run(t, dir, nil, binary, "version"); !regexp.MustCompile(`^weir [0-9.]+(-dev)?\+[0-9a-f]{7,}, `).MatchString(got) {
		t.Errorf("weir version names no commit: %q", got)
	}
	quickStart(t, dir, binary, "broker")
}
