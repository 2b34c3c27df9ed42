package compose

import (
	"crypto/rand"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/testcontainers/testcontainers-go"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

// The recipe's commands work with deploy/compose.yaml, and the host reaches its three servers at the
// addresses of the file's comment.
func TestRecipe(t *testing.T) {
	name := filepath.Join("..", "compose.yaml")
	p := newProject(t, name)
	root, err := compat.Root()
	p.must(err)
	binary, err := compat.Binary()
	p.must(err)
	text := manual.Section(t, manual.Read(t, root, "operate/single-broker.md"), "Run broker, registry and console in Docker")
	file, err := os.ReadFile(example(t, name))
	p.must(err)
	if shown := manual.Blocks(text, "yaml"); len(shown) != 1 || shown[0] != string(file) {
		t.Errorf("the recipe shows %q, want the text of deploy/compose.yaml", shown)
	}
	compose := strings.Join(p.program, " ")
	shell := manual.StartShell(t, binary, "COMPOSE_FILE="+p.path)
	steps := manual.Steps(t, strings.ReplaceAll(text, "docker compose", compose))
	shell.Follow(steps...)

	p.checkEndOffset(1)
	p.checkPage("http://localhost:8081/subjects", "[]")
	p.checkPage("http://localhost:8092/", "orders")
	for _, command := range []string{"weir topics -b kafka:9092", "wget -qO- http://kafka:8081/subjects"} {
		shell.Run(compose + " run --rm -T --entrypoint sh kafka -c '" + command + "'")
	}

	shell.Run(compose + " down")
	p.actual.Clear()
	shell.Follow(steps...)
	p.checkEndOffset(2)

	shell.Run(compose + " down --volumes") // as in the recipe that wipes a broker
	p.actual.Clear()
	shell.Follow(steps...)
	p.checkEndOffset(1)
}

// A container reaches a broker on the host as the recipe says. A network of the test replaces Docker's
// default one, so that the broker does not listen at an address that the whole machine shares.
func TestHostRecipe(t *testing.T) {
	testcontainers.SkipIfProviderIsNotHealthy(t)
	must := (&project{t: t}).must
	must(buildImage())
	root, err := compat.Root()
	must(err)
	binary, err := compat.Binary()
	must(err)
	network := "weir-" + strings.ToLower(rand.Text()[:8])
	must(exec.Command("docker", "network", "create", network).Run())
	t.Cleanup(func() { must(exec.Command("docker", "network", "rm", network).Run()) })
	freePort := func() string {
		_, port, err := net.SplitHostPort(compat.FreeAddress(t))
		must(err)
		return port
	}
	text := strings.NewReplacer(
		"\\\n", "", "inspect bridge", "inspect "+network, "docker run", "docker run --network "+network,
		":host-gateway weir ", ":$gateway "+testImage+" ", ":9094", ":"+freePort(),
	).Replace(manual.Section(t, manual.Read(t, root, "operate/single-broker.md"), "Connect from a container to a broker on the host"))
	if strings.Contains(manual.Blocks(text, "sh")[0], "bridge") {
		t.Fatal("the recipe's broker would listen on Docker's default network")
	}
	shell, steps := manual.StartAtDefaults(t, binary, freePort(), text)
	shell.Follow(steps...)
}

// checkEndOffset checks the topic orders from the host.
func (p *project) checkEndOffset(want int64) {
	p.t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.Dialer(p.dial))
	p.must(err)
	defer client.Close()
	offsets, err := kadm.NewClient(client).ListEndOffsets(p.t.Context(), "orders")
	p.must(err)
	if got := offsets["orders"][0]; got.Err != nil || got.Offset != want {
		p.t.Errorf("orders ends at %d, want %d (error: %v)", got.Offset, want, got.Err)
	}
}

func (p *project) checkPage(url, want string) {
	p.t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: p.dial}}
	defer client.CloseIdleConnections()
	response, err := client.Get(url)
	p.must(err)
	got, err := io.ReadAll(response.Body)
	p.must(err)
	p.must(response.Body.Close())
	if response.StatusCode != http.StatusOK || !strings.Contains(string(got), want) {
		p.t.Errorf("%s responds with %s, without %q:\n%s", url, response.Status, want, got)
	}
}
