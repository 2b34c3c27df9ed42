package packages

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	compat "weir/compat-tests"
)

// The client libraries, as arguments of Pip and NPM.
const (
	ConfluentKafkaVersion = "2.16.2" // also the version of the librdkafka that it contains

	ConfluentKafka   = "confluent-kafka==" + ConfluentKafkaVersion
	ConfluentKafka28 = "confluent-kafka==2.8.2"
	KafkaPython      = "kafka-python==3.0.13"
	KafkaPython2     = "kafka-python==2.3.3" // version 3 has a new network and protocol layer
	AIOKafka         = "aiokafka==0.15.0"
	KafkaJS          = "kafkajs@2.2.4"

	ConfluentSchemas   = "confluent-kafka[avro,protobuf,json]==" + ConfluentKafkaVersion
	ConfluentSchemasJS = "@confluentinc/schemaregistry@1.10.1"
	KafkaJSSchemas     = "@kafkajs/confluent-schema-registry@4.1.0"
	Tink               = "tink==1.16.1" // with HKDF, what Python needs to encrypt fields without a cloud's KMS
	HKDF               = "hkdf==0.0.3"
)

// The newest releases of Python for which these libraries have wheels. For pyenv, they are also in
// compat-tests/.python-version.
const (
	ConfluentKafka28Python = "python3.13"
	TinkPython             = "python3.14"
)

// Pip installs packages for python3 with their required dependencies, and returns the value of PYTHONPATH.
func Pip(t testing.TB, packages ...string) string {
	t.Helper()
	return PipFor(t, "python3", packages...)
}

// PipFor is Pip for another interpreter.
func PipFor(t testing.TB, python string, packages ...string) string {
	t.Helper()
	abi := Run(t, python, "-c", "import sysconfig; print(sysconfig.get_config_var('SOABI'))")
	return Cached(t, "pip", append([]string{abi}, packages...), func(dir string) {
		Run(t, slices.Concat([]string{
			python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--target", dir,
		}, packages)...)
	})
}

// NPM installs packages for Node.js, and returns the value of NODE_PATH.
func NPM(t testing.TB, packages ...string) string {
	t.Helper()
	node := Run(t, "node", "--print", "process.versions.modules + process.arch")
	return filepath.Join(Cached(t, "npm", append([]string{node}, packages...), func(dir string) {
		Run(t, slices.Concat([]string{
			"npm", "install", "--loglevel", "error", "--no-audit", "--no-fund", "--prefix", dir,
		}, packages)...)
	}), "node_modules")
}

// installing keeps parallel tests from repeating an installation.
var installing sync.Mutex

// Cached returns the directory that fill has filled, now or in an earlier run with the same inputs.
// The directory gets its name last, so it is either complete or absent, even with concurrent processes.
func Cached(t testing.TB, kind string, inputs []string, fill func(dir string)) string {
	t.Helper()
	installing.Lock()
	defer installing.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		t.Fatal(err)
	}
	cache = filepath.Join(cache, "weir-clients")
	sum := sha256.Sum256(fmt.Appendf(nil, "%q", inputs))
	dir := filepath.Join(cache, fmt.Sprintf("%s-%x", kind, sum[:8]))
	exists := func() bool {
		_, err := os.Stat(dir)
		return err == nil
	}
	if exists() {
		return dir
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	fresh, err := os.MkdirTemp(cache, ".install-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(fresh)
	fill(fresh)
	if err := os.Rename(fresh, dir); err != nil && !exists() { // another process may have been faster
		t.Fatal(err)
	}
	return dir
}

// Run runs a step of an installation, and returns its output. Only the test's time limit
// applies, because a step can compile for minutes.
func Run(t testing.TB, command ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.SysProcAttr = compat.DieWithParent()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("cannot install a client: %s: %v\n%s", command, err, out)
	}
	return string(out)
}
