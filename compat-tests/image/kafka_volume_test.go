package image

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/moby/moby/api/types/container"
	"github.com/testcontainers/testcontainers-go"

	compat "weir/compat-tests"
)

// kafkaImages are images of Kafka with the settings of common compose files, which keep the volume
// when the image becomes Weir's.
var kafkaImages = []struct {
	name   string
	mount  string
	folder string // of the data, below mount
	user   string // that the image runs as
	env    map[string]string
}{
	{"confluentinc/cp-kafka", "/var/lib/kafka/data", "", "1000", map[string]string{
		"KAFKA_NODE_ID":                        "1",
		"CLUSTER_ID":                           "MkU3OEVBNTcwNTJENDM2Qk",
		"KAFKA_PROCESS_ROLES":                  "broker,controller",
		"KAFKA_CONTROLLER_QUORUM_VOTERS":       "1@localhost:29093",
		"KAFKA_LISTENERS":                      "PLAINTEXT://0.0.0.0:9092,CONTROLLER://localhost:29093",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"KAFKA_CONTROLLER_LISTENER_NAMES":      "CONTROLLER",
	}},
	{"apache/kafka", "/tmp/kraft-combined-logs", "", "1000", map[string]string{
		"KAFKA_NODE_ID":                        "1",
		"KAFKA_PROCESS_ROLES":                  "broker,controller",
		"KAFKA_CONTROLLER_QUORUM_VOTERS":       "1@localhost:9093",
		"KAFKA_LISTENERS":                      "PLAINTEXT://:9092,CONTROLLER://:9093",
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
		"KAFKA_CONTROLLER_LISTENER_NAMES":      "CONTROLLER",
		"KAFKA_LOG_DIRS":                       "/tmp/kraft-combined-logs",
	}},
	{"bitnami/kafka", "/bitnami/kafka", "data", "1001", map[string]string{
		"KAFKA_CFG_NODE_ID":                        "1",
		"KAFKA_CFG_PROCESS_ROLES":                  "controller,broker",
		"KAFKA_CFG_CONTROLLER_QUORUM_VOTERS":       "1@localhost:9093",
		"KAFKA_CFG_LISTENERS":                      "PLAINTEXT://:9092,CONTROLLER://:9093",
		"KAFKA_CFG_CONTROLLER_LISTENER_NAMES":      "CONTROLLER",
		"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
	}},
}

// The volume of a stopped Kafka works after a change of the image alone. If the image of Kafka runs
// as another user, the error names the line for the compose file.
func TestKafkasVolume(t *testing.T) {
	for _, of := range kafkaImages {
		t.Run(of.name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
			defer cancel()
			volume := fillVolume(t, of.folder, of.user)
			port := freePort(t)
			addr := net.JoinHostPort("127.0.0.1", port)
			env := map[string]string{"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://" + addr}
			for key, value := range of.env {
				env[key] = value
			}
			mount := testcontainers.WithMounts(testcontainers.VolumeMount(volume, testcontainers.ContainerMountTarget(of.mount)))
			options := []testcontainers.ContainerCustomizer{mount}
			if of.user != "1000" {
				text, err := exec.Command("docker", "run", "--rm", "-v", volume+":"+of.mount, image(t)).CombinedOutput()
				if line := fmt.Sprintf("user: %q", of.user); err == nil || !strings.Contains(string(text), line) {
					t.Errorf("as another user: %v, and no %s in %s", err, line, text)
				}
				options = append(options, testcontainers.WithConfigModifier(func(c *container.Config) { c.User = of.user }))
			}
			if _, err := run(ctx, t, port, env, "ready: broker 1", options...); err != nil {
				t.Fatal(err)
			}
			got, err := compat.FranzGo{}.Consume(ctx, addr, "orders-2", 0, 0, 420)
			if err != nil || len(got) != 420 || string(got[1].Value) != "order 3 xxx" {
				t.Fatalf("%d records, error %v", len(got), err)
			}
		})
	}
}

// fillVolume creates a volume with the data of a stopped Kafka, which belongs to a user. It is
// removed when the test ends.
func fillVolume(t *testing.T, folder, user string) string {
	t.Helper()
	volume := fmt.Sprintf("weir-compat-%s-%d", user, time.Now().UnixNano())
	t.Cleanup(func() { exec.Command("docker", "volume", "rm", "-f", volume).Run() })
	c := exec.Command("docker", "run", "--rm", "-i", "-u", "root", "-v", volume+":/volume", "--entrypoint", "sh", image(t),
		"-c", "mkdir -p /volume/"+folder+" && tar -x -C /volume/"+folder+" && chown -R "+user+" /volume")
	in, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	go func() { failed <- errors.Join(copySample(in), in.Close()) }()
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", errors.Join(err, <-failed), out)
	}
	if err := <-failed; err != nil {
		t.Fatal(err)
	}
	return volume
}

// copySample writes the data directory of a sample as a tar archive.
func copySample(to io.Writer) error {
	root, err := compat.Root()
	if err != nil {
		return err
	}
	f, err := os.Open(filepath.Join(root, "broker/internal/remote/kafkadata/kafkadatatest/testdata/samples.tar.zst"))
	if err != nil {
		return err
	}
	defer f.Close()
	packed, err := zstd.NewReader(f)
	if err != nil {
		return err
	}
	defer packed.Close()
	w := tar.NewWriter(to)
	for r := tar.NewReader(packed); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return w.Close()
		}
		if err != nil {
			return err
		}
		name, ok := strings.CutPrefix(h.Name, "kafka-4.4.0-stopped/data/")
		if !ok || name == "" {
			continue
		}
		h.Name = name
		if err := w.WriteHeader(h); err != nil {
			return err
		}
		if _, err := io.Copy(w, r); err != nil {
			return err
		}
	}
}
