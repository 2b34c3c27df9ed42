package commands

import (
	"cmp"
	"flag"
	"os"
	"os/exec"
	"testing"

	compat "weir/compat-tests"
)

var rewrite = flag.Bool("rewrite", false, "write the output of Kafka's tools to the scenarios; only on a cluster of Apache Kafka")

func TestMain(m *testing.M) { compat.Main(m) }

// Kafka's tools that have failed leave clients behind, because they share a process. These would
// create deleted topics again.
const noAutoCreation = "auto.create.topics.enable=false"

// TestCommands runs the scenarios that need a cluster.
func TestCommands(t *testing.T) {
	beside(t, "testdata/*.txt", compat.ClusterConfig{Brokers: 3, Settings: []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"delegation.token.secret.key=secret", noAutoCreation,
	}})
}

// TestSingle runs the scenarios that need a single broker, or none.
func TestSingle(t *testing.T) {
	beside(t, "testdata/single/*.txt testdata/offline/*.txt", compat.ClusterConfig{Brokers: 1, Settings: []string{noAutoCreation}})
}

// beside starts a cluster, and runs TestBesideKafka in tools.
func beside(t *testing.T, scenarios string, config compat.ClusterConfig) {
	t.Helper()
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	c := compat.StartCluster(t, config)
	args := []string{"test", "./cmd/weir/internal/tools", "-count=1", "-v", "-timeout", "45m", "-run", "TestBesideKafka/(" + cmp.Or(os.Getenv("WEIR_COMPAT_COMMANDS"), ".") + ")",
		"-args", "-broker", c[0].Addr, "-controller", c[0].Controller(), "-scenarios", scenarios}
	if c[0].IsKafka() {
		args = append(args, "-kafka")
	}
	if *rewrite {
		args = append(args, "-rewrite")
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = root, t.Output(), t.Output()
	if err := cmd.Run(); err != nil {
		t.Error(err)
	}
}
