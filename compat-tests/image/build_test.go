package image

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/testcontainers/testcontainers-go"

	compat "weir/compat-tests"
)

// name is the name of the image in these tests. Libraries read its tag: from 8.0.0 on, images of
// Confluent have no ZooKeeper.
const name = "weir-compat:8.3.0"

func TestMain(m *testing.M) {
	os.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true") // Ryuk needs an image from a registry
	code := m.Run()
	if built {
		exec.Command("docker", "rmi", name).Run() // a container of another run may still use it
	}
	os.Exit(code)
}

var built bool

var build = sync.OnceValue(func() error {
	binary, err := compat.Binary()
	if err != nil {
		return err
	}
	root, err := compat.Root()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "weir-image-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, command := range [][]string{
		{filepath.Join(root, "deploy", "layout"), dir, binary},
		{"docker", "build", "-q", "-t", name, dir},
	} {
		if out, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%v: %w\n%s", command, err, out)
		}
	}
	built = true
	return nil
})

// image builds the image as make image does, once, and returns its name. Without a Docker daemon,
// the test is skipped.
func image(t *testing.T) string {
	t.Helper()
	testcontainers.SkipIfProviderIsNotHealthy(t)
	if err := build(); err != nil {
		t.Fatal(err)
	}
	return name
}
