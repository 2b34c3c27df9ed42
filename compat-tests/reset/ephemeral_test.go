package reset

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// ephemeral has the addresses that weir broker --ephemeral prints.
type ephemeral struct {
	Address string `json:"bootstrap_servers"`
	Console string `json:"console_url"`
	Reset   string `json:"reset_url"`
	Control string `json:"control_url"`
}

// startWithFixtures starts a broker. With -artifacts, go test keeps its log and a trace of all requests.
func startWithFixtures(t *testing.T, dir string, more ...string) (b ephemeral) {
	binary, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(binary, append([]string{"broker", "--ephemeral", "--fixtures", dir}, more...)...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "TMPDIR="+t.TempDir()), createArtifact(t, "broker.log")
	_, _ = cmd.StdinPipe() // the broker ends with its input; only a started command fails here
	out, _ := cmd.StdoutPipe()
	compat.Begin(t, cmd)
	if err := json.NewDecoder(out).Decode(&b); err != nil {
		t.Fatal(err)
	}
	if flag.Lookup("test.artifacts").Value.String() == "true" {
		trace := exec.Command(binary, "trace", "--at", b.Console)
		trace.Stdout = createArtifact(t, "trace.log")
		trace.Stderr = trace.Stdout
		compat.Begin(t, trace)
	}
	return b
}

func createArtifact(t *testing.T, name string) *os.File {
	file, err := os.Create(filepath.Join(t.ArtifactDir(), name))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	return file
}

// try calls an operation of the control API.
func (b ephemeral) try(operation, request string) ([]byte, error) {
	resp, err := http.Post(b.Control+operation, "application/json", strings.NewReader(request))
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s: %s", operation, resp.Status, body)
	}
	return body, err
}

// call is like try, but an error fails the test.
func (b ephemeral) call(t *testing.T, operation, request string) []byte {
	t.Helper()
	body, err := b.try(operation, request)
	if err != nil {
		t.Fatal(err)
	}
	return body
}
