package compat

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Installation is a set of nodes as an operator has them: each with a server.properties that Kafka,
// Weir and weir export all get unchanged.
type Installation struct {
	nodes []installedNode
	root  string
	user  int // that Kafka runs as; 0 means the user of the test
}

type installedNode struct {
	addr, controller string
	dir              string
	data             []string // log.dirs, and then a separate metadata.log.dir
}

func (n *installedNode) file() string { return filepath.Join(n.dir, "server.properties") }

// InstallConfig describes an Installation.
type InstallConfig struct {
	Nodes int
	// Properties are the lines of server.properties. They can use $ID, $PORT, $CONTROLLER_PORT, $DIR
	// (a directory of the node), $VOTERS and $CONTROLLERS (all nodes, with and without their ids).
	Properties []string
	// User is the numeric id that Kafka runs as, while Weir runs as root. If the test does not run as
	// root, both run as its user.
	User int
}

// Install writes the configuration files, and formats the directories with this version of Kafka.
func Install(t testing.TB, version string, config InstallConfig) *Installation {
	t.Helper()
	if os.Getenv(envKafka) != "" {
		t.Skip("the test needs Weir, but " + envKafka + " is set")
	}
	root, err := os.MkdirTemp("", "weir-compat-") // other users cannot enter t.TempDir
	mustSucceed(t, err)
	t.Cleanup(func() { os.RemoveAll(root) })
	mustSucceed(t, os.Chmod(root, 0o755))
	x := &Installation{root: root}
	if os.Geteuid() == 0 {
		x.user = config.User
	}
	ports, err := freePorts(2 * config.Nodes)
	mustSucceed(t, err)
	var voters, controllers, initial []string
	for i := range config.Nodes {
		n := installedNode{
			addr: "127.0.0.1:" + ports[2*i], controller: "127.0.0.1:" + ports[2*i+1],
			dir: filepath.Join(root, fmt.Sprint(i+1)),
		}
		x.nodes = append(x.nodes, n)
		controllers = append(controllers, n.controller)
		voters = append(voters, fmt.Sprint(i+1, "@", n.controller))
		initial = append(initial, fmt.Sprint(voters[i], ":V2VpckRpcmVjdG9yeTAw", i, "A"))
	}
	format := []string{"kafka.tools.StorageTool", "format", "-t", "V2VpckNvbXBhdFRlc3RzMQ"}
	template := strings.Join(config.Properties, "\n") + "\n"
	switch {
	case strings.Contains(template, "controller.quorum.voters="):
	case config.Nodes == 1:
		format = append(format, "--standalone")
	default:
		format = append(format, "--initial-controllers", strings.Join(initial, ","))
	}
	for i := range x.nodes {
		n := &x.nodes[i]
		values := map[string]string{
			"ID": fmt.Sprint(i + 1), "PORT": ports[2*i], "CONTROLLER_PORT": ports[2*i+1], "DIR": n.dir,
			"VOTERS": strings.Join(voters, ","), "CONTROLLERS": strings.Join(controllers, ","),
		}
		text := os.Expand(template, func(name string) string { return values[name] })
		for _, key := range []string{"\nlog.dirs=", "\nmetadata.log.dir="} {
			if _, rest, ok := strings.Cut("\n"+text, key); ok {
				n.data = append(n.data, strings.Split(rest[:strings.IndexByte(rest, '\n')], ",")...)
			}
		}
		mustSucceed(t, errors.Join(os.Mkdir(n.dir, 0o755), os.WriteFile(n.file(), []byte(text), 0o644)))
		if x.user != 0 {
			mustSucceed(t, os.Chown(n.dir, x.user, x.user))
		}
		if out, err := x.java(t, version, append(format, "-c", n.file())...).CombinedOutput(); err != nil {
			t.Fatalf("format: %v\n%s", err, out)
		}
	}
	return x
}

func mustSucceed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// java returns the command that runs a class of Kafka as Kafka's user.
func (x *Installation) java(t testing.TB, version string, args ...string) *exec.Cmd {
	t.Helper()
	script, err := KafkaScript()
	mustSucceed(t, err)
	out, err := exec.Command(script, "jars", version).Output()
	mustSucceed(t, err)
	jars, logging := strings.TrimSpace(string(out)), filepath.Dir(script)
	if x.user != 0 { // it cannot read the home directory of root
		public := filepath.Join(x.root, version)
		if _, err := os.Stat(public); errors.Is(err, fs.ErrNotExist) {
			mustSucceed(t, errors.Join(os.CopyFS(public, os.DirFS(jars)), os.CopyFS(public, os.DirFS(logging))))
		}
		jars, logging = public, public
	}
	cmd := exec.Command("java", append([]string{
		"-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData",
		"-Dlog4j2.configurationFile=" + filepath.Join(logging, "log4j2.xml"), "-cp", jars + "/*",
	}, args...)...)
	cmd.Dir = x.root
	cmd.SysProcAttr = asUser(x.user)
	return cmd
}

// StartKafka starts the given version of Apache Kafka on all nodes.
func (x *Installation) StartKafka(t testing.TB, version string) Cluster {
	t.Helper()
	return x.start(t, apacheKafka, func(file string) *exec.Cmd { return x.java(t, version, "kafka.Kafka", file) })
}

// StartWeir starts Weir on all nodes.
func (x *Installation) StartWeir(t testing.TB) Cluster {
	t.Helper()
	return x.start(t, ownBinary, func(file string) *exec.Cmd { return weirCommand(t, "broker", file) })
}

func weirCommand(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	binary, err := Binary()
	mustSucceed(t, err)
	cmd := exec.Command(binary, args...)
	cmd.Env = cleanEnv()
	return cmd
}

func (x *Installation) start(t testing.TB, kind kind, command func(file string) *exec.Cmd) (c Cluster) {
	t.Helper()
	for _, n := range x.nodes {
		b := &Broker{Addr: n.addr, hasOtherAddress: true, dir: n.dir, kind: kind, prepared: command(n.file())}
		b.stopAtEndOf(t)
		c = append(c, b)
	}
	mustSucceed(t, c.run())
	return c
}

// ReplaceWithExport runs weir export on all nodes, and moves the exports into the place of their
// directories. The last node must be the one that was stopped last. restore puts the directories
// back.
func (x *Installation) ReplaceWithExport(t testing.TB) (restore func()) {
	t.Helper()
	var flags, all []string
	for _, n := range slices.Backward(x.nodes) {
		args := append([]string{"export", "--config", n.file()}, flags...)
		for _, dir := range n.data {
			args = append(args, dir+".export")
		}
		out, err := weirCommand(t, args...).CombinedOutput()
		if t.Logf("weir export:\n%s", out); err != nil {
			t.Fatal(err)
		}
		if _, first, ok := strings.Cut(string(out), "other nodes with "); ok {
			flags = strings.Fields(first)
		}
		all = append(all, n.data...)
	}
	for _, dir := range all {
		// A disk may not have the capacity for the partitions of another one.
		partitions, err := fs.Glob(os.DirFS(dir), "[a-z]*-[0-9]")
		mustSucceed(t, err)
		for _, name := range partitions {
			_, err := os.Stat(filepath.Join(dir+".export", name))
			mustSucceed(t, err)
		}
		mustSucceed(t, errors.Join(os.Rename(dir, dir+".original"), os.Rename(dir+".export", dir)))
	}
	return func() {
		for _, dir := range all {
			mustSucceed(t, errors.Join(os.RemoveAll(dir), os.Rename(dir+".original", dir)))
		}
	}
}
