package compat

import (
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// envStore names a binary of versitygw. By default it is built.
const envStore = "WEIR_COMPAT_VERSITYGW"

const storeServer = "github.com/versity/versitygw/cmd/versitygw@v1.12.0"

// Store is an S3 server with one bucket, which keeps objects as files.
type Store struct {
	t      testing.TB
	binary string
	addr   string
	dir    string
	meta   string // a folder for the metadata of the objects
	cmd    *exec.Cmd
}

// StartStore starts an S3 server on a free port of an address, until the test ends.
func StartStore(t testing.TB, host string) *Store {
	t.Helper()
	// No broker may ask the address from which machines of AWS get their credentials.
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	s := &Store{t: t, binary: os.Getenv(envStore), dir: t.TempDir(), meta: t.TempDir()}
	if s.binary == "" {
		bin := t.TempDir()
		build := exec.Command("go", "install", storeServer)
		build.Env = append(os.Environ(), "GOBIN="+bin, "CGO_ENABLED=0")
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("go install %s: %v\n%s", storeServer, err, out)
		}
		s.binary = filepath.Join(bin, "versitygw")
	}
	if err := os.Mkdir(filepath.Join(s.dir, "kafka"), 0o755); err != nil {
		t.Fatal(err)
	}
	// The server does not print a port that it has chosen.
	l, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		t.Fatal(err)
	}
	s.addr = l.Addr().String()
	l.Close()
	s.Start()
	t.Cleanup(s.Stop)
	return s
}

// Start starts the server again.
func (s *Store) Start() {
	s.t.Helper()
	s.cmd = exec.Command(s.binary, "--port", s.addr, "--access", "tester", "--secret", "tester-secret", "--quiet",
		"posix", "--sidecar", s.meta, s.dir)
	s.cmd.SysProcAttr = DieWithParent()
	if err := s.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	for range 1200 {
		if c, err := net.Dial("tcp", s.addr); err == nil {
			c.Close()
			return
		}
		time.Sleep(50 * time.Millisecond) // the server does not report when it listens
	}
	s.t.Fatal("the S3 server does not listen")
}

// Stop kills the server.
func (s *Store) Stop() {
	s.cmd.Process.Kill()
	s.cmd.Wait()
}

// Objects returns the names of all files in the bucket that contain a text.
func (s *Store) Objects(text string) (found []string) {
	s.t.Helper()
	root := filepath.Join(s.dir, "kafka")
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && strings.Contains(path[len(root):], text) {
			found = append(found, path[len(root):])
		}
		return nil // the server deletes files meanwhile
	})
	if err != nil {
		s.t.Fatal(err)
	}
	return found
}

// Settings returns the settings of a broker that uses the store.
func (s *Store) Settings() []string {
	return []string{
		"remote.log.storage.system.enable=true",
		"remote.log.manager.task.interval.ms=200",
		"log.retention.check.interval.ms=200",
		"http.listeners=",
		"rsm.config.storage.s3.bucket.name=kafka",
		"rsm.config.storage.s3.region=us-east-1",
		"rsm.config.storage.s3.endpoint.url=http://" + s.addr,
		"rsm.config.storage.s3.path.style.access.enabled=true",
		"rsm.config.storage.aws.access.key.id=tester",
		"rsm.config.storage.aws.secret.access.key=tester-secret",
	}
}
