package compose

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/testcontainers/testcontainers-go"

	compat "weir/compat-tests"
)

// These launchers wait for the JMX port, for /brokers/ids in ZooKeeper, or for kafka-metadata-shell.
func TestClusterLaunchers(t *testing.T) {
	t.Setenv("TESTCONTAINERS_RYUK_DISABLED", "true") // needs an image from a registry
	testcontainers.SkipIfProviderIsNotHealthy(t)
	const versioned = testImage + ":8.3.0" // launchers read Confluent's version from the tag
	for _, build := range []func() error{buildImage, buildZooKeeper, exec.Command("docker", "tag", testImage, versioned).Run} {
		if err := build(); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { _ = exec.Command("docker", "rmi", versioned).Run() }) // a leftover tag is harmless
	for _, launcher := range []string{"alpakka 1", "alpakka 3", "zookeeper 3", "kraft 3"} {
		t.Run(launcher, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
			defer cancel()
			args := append(strings.Fields("Clusters "+launcher), versioned, zooKeeperImage)
			cmd := exec.CommandContext(ctx, filepath.Join("..", "java", "programs.sh"), args...)
			cmd.SysProcAttr = compat.DieWithParent()
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v:\n%s", err, out)
			}
		})
	}
}
