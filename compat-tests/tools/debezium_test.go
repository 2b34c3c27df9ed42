package tools

import (
	"cmp"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

// Debezium reads a table of PostgreSQL into Weir, with the commands of the recipe.
func TestDebeziumRecipe(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	script, err := compat.KafkaScript()
	if err != nil {
		t.Fatal(err)
	}
	brokerPort, databasePort := freePort(t), freePort(t)
	execute := startPostgres(t, databasePort)
	execute("postgres", "create database shop")
	execute("shop", "create table orders (id int primary key, item text); insert into orders values (1, 'tea')")
	text := strings.NewReplacer(
		`"5432"`, `"`+databasePort+`"`,
		"127.0.0.1:8083", compat.FreeAddress(t),
		"connect-distributed.sh", `"$KAFKA_SCRIPT" connect`,
	).Replace(manual.Section(t, manual.Read(t, root, "operate/single-broker.md"), "Run Kafka Connect or Debezium"))
	shell, steps := manual.StartAtDefaults(t, binary, brokerPort, text, "KAFKA_SCRIPT="+script)
	mustRun(t, exec.Command(script, "jars", "4.4.0"))
	mustRun(t, exec.Command("mvn", "-q", "-B", "-f", "testdata/debezium/pom.xml", "dependency:copy-dependencies",
		"-DincludeScope=runtime", "-DoutputDirectory="+filepath.Join(shell.Dir, "plugins", "debezium")))
	t.Cleanup(func() {
		if log, err := os.ReadFile(filepath.Join(shell.Dir, "connect.log")); t.Failed() {
			t.Logf("Kafka Connect printed (error: %v):\n%s", err, log)
		}
	})
	shell.Run(manual.InBackground(t, "weir broker", brokerPort))
	shell.Follow(steps...)
	execute("shop", "update orders set item = 'coffee'")
	shell.Follow(manual.Step{
		Commands: "weir consume shop.public.orders --offset 1 --follow --count 1",
		Output:   `"after":{"id":1,"item":"coffee"}..."op":"u"`,
	})
}

func freePort(t *testing.T) string {
	_, port, err := net.SplitHostPort(compat.FreeAddress(t))
	if err != nil {
		t.Fatal(err)
	}
	return port
}

func mustRun(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// startPostgres starts a server that admits every user, and returns a function that executes SQL.
func startPostgres(t *testing.T, port string) (execute func(database, statements string)) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	if initdb, err := exec.LookPath("initdb"); err == nil {
		found = append(found, initdb)
	}
	if len(found) == 0 {
		t.Skip("needs PostgreSQL's server, which .ci/soak installs")
	}
	// PostgreSQL does not run as root, and other users cannot enter the test's directory.
	dir, err := os.MkdirTemp("", "postgres")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	var user *syscall.Credential
	if os.Getuid() == 0 {
		user = &syscall.Credential{Uid: 65534, Gid: 65534}
		if err := os.Chown(dir, int(user.Uid), int(user.Gid)); err != nil {
			t.Fatal(err)
		}
	}
	command := func(program string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[0]), program), args...)
		cmd.Dir, cmd.SysProcAttr = dir, cmp.Or(compat.DieWithParent(), &syscall.SysProcAttr{})
		cmd.SysProcAttr.Credential = user
		return cmd
	}
	mustRun(t, command("initdb", "--no-sync", "--auth=trust", "--username=postgres", "data"))
	server := command("postgres", "-D", "data", "-h", "127.0.0.1", "-p", port, "-k", "", "-c", "wal_level=logical", "-c", "fsync=off")
	server.Stderr = t.Output()
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(server.Process.Signal(syscall.SIGQUIT), server.Wait()); err != nil {
			t.Errorf("cannot stop PostgreSQL: %v", err)
		}
	})
	address := []string{"--host=127.0.0.1", "--port=" + port, "--username=postgres"}
	for ctx := compat.WaitContext(t); command("pg_isready", address...).Run() != nil; {
		select {
		case <-ctx.Done():
			t.Fatal("PostgreSQL does not accept connections")
		case <-time.After(100 * time.Millisecond):
		}
	}
	return func(database, statements string) {
		mustRun(t, command("psql", append(address, "--dbname="+database, "--command="+statements)...))
	}
}
