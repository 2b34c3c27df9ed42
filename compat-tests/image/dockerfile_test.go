package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// docker build in a clone gives the same files and configuration as make image, and a binary that knows its
// commit. It needs no registry: Debian's image is the one that deploy/layout builds, and Go's is a stand-in.
func TestDockerfile(t *testing.T) {
	want := image(t)
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	debianImage := "weir-debian:12-slim-" + strings.TrimSpace(docker(t, "", "version", "--format", "{{.Server.Arch}}"))
	if exec.Command("docker", "image", "inspect", debianImage).Run() != nil {
		t.Skip("the stand-in for Debian needs mmdebstrap") // .ci/soak installs it
	}
	clone := t.TempDir()
	output := func(dir string, command ...string) string {
		t.Helper()
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir, cmd.Stderr = dir, os.Stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
		return strings.TrimSpace(string(out))
	}
	const goImage, got = "weir-compat-go", "weir-compat-dockerfile"
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", got, goImage).Run() }) // some may not exist
	output(root, "compat-tests/image/testdata/go-image", t.TempDir(), goImage, debianImage)
	output(root, "git", "clone", "-q", compat.Publish(t, root), clone)
	build := func() string {
		return docker(t, "", "build", "--build-arg", "GO_IMAGE="+goImage, "--build-arg", "DEBIAN_IMAGE="+debianImage, "-t", got, clone)
	}
	build()

	describe := func(image string) string {
		return docker(t, "", "inspect", "--format", "{{.Config.Env}} {{.Config.User}} {{.Config.Entrypoint}} {{.Config.Cmd}}", image) +
			docker(t, "", "run", "--rm", "--network=none", "--user=0", "--entrypoint=sh", image, "-c",
				"find / -xdev -mindepth 1 -printf '%p %l %M %U\n' | sort")
	}
	if a, b := describe(got), describe(want); a != b {
		t.Errorf("docker build gives\n%s\nmake image gives\n%s", a, b)
	}
	commit := output(clone, "git", "rev-parse", "HEAD")[:12]
	if out := docker(t, "", "run", "--rm", "--network=none", got, "version"); !strings.Contains(out, "+"+commit+",") {
		t.Errorf("weir version printed %q, want commit %s", out, commit)
	}

	id := func() string { return docker(t, "", "inspect", "--format", "{{.Id}}", got) }
	before := id()
	for _, page := range []string{"README.md", "docs/operate/image.md"} {
		if err := os.WriteFile(filepath.Join(clone, page), []byte("changed"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if log := build(); id() != before {
		t.Errorf("a change of the manual has built another image:\n%s", log)
	}
}
