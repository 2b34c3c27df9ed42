package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	compat "weir-compat"
)

// docker build in a clone gives the same files and configuration as make image, without a registry:
// the base images are stand-ins from the files of this machine.
func TestDockerfile(t *testing.T) {
	want := image(t)
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	if exec.Command("dpkg-query", "--status", "bash-static", "busybox-static", "ca-certificates").Run() != nil {
		t.Skip("the stand-in for Debian needs the packages bash-static, busybox-static and ca-certificates")
	}
	output := func(command ...string) string {
		t.Helper()
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir, cmd.Stderr = root, os.Stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%v: %v\n%s", command, err, out)
		}
		return string(out)
	}
	const goImage, debianImage, got = "weir-compat-go", "weir-compat-debian", "weir-compat-dockerfile"
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", got, goImage, debianImage).Run() }) // some may not exist
	output("sh", filepath.Join(root, "compat-tests/image/testdata/base-images"), t.TempDir(), goImage, debianImage)
	output("docker", "build", "--network=none", "--build-arg", "GO_IMAGE="+goImage,
		"--build-arg", "DEBIAN_IMAGE="+debianImage, "-t", got, ".")

	describe := func(image string) string {
		return output("docker", "inspect", "--format", "{{.Config.Env}} {{.Config.User}} {{.Config.Entrypoint}} {{.Config.Cmd}}", image) +
			output("docker", "run", "--rm", "--network=none", "--user=0", "--entrypoint=sh", image, "-c",
				"find / -xdev -mindepth 1 | sort | xargs stat -c '%N %A %u'")
	}
	if a, b := describe(got), describe(want); a != b {
		t.Errorf("docker build gives\n%s\nmake image gives\n%s", a, b)
	}
	if out := output("docker", "run", "--rm", "--network=none", got, "weir", "version"); !strings.Contains(out, "weir") {
		t.Errorf("weir version printed %q", out)
	}
}
