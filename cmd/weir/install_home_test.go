//go:build unix

package main

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"weir/internal/testkit/testport"
)

func installHome(t *testing.T, home string) {
	t.Helper()
	if code, _, errs := output(nil, "install-commands", "--home", home); code != 0 {
		t.Fatal(errs)
	}
}

func TestInstallHomeKeepsFiles(t *testing.T) {
	home := t.TempDir()
	installHome(t, home)
	for _, name := range []string{"config/server.properties", "bin/kafka-run-class.sh"} {
		path := filepath.Join(home, name)
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}
		installHome(t, home)
		if text, _ := os.ReadFile(path); string(text) != "mine" {
			t.Errorf("%s was replaced", name)
		}
	}
}

// The steps of the quick starts of Kafka 4 and 3, and the lines that test fixtures wait for.
func TestHomeStartsLikeKafka(t *testing.T) {
	for _, c := range []struct{ file, format, start string }{
		{"server.properties", "--standalone", "kafka-run-class.sh kafka.Kafka"},
		{"kraft/reconfig-server.properties", "--standalone", "kafka-server-start"},
		{"kraft/server.properties", "", "kafka-server-start.sh"},
	} {
		t.Run(c.start, func(t *testing.T) {
			home := t.TempDir()
			installHome(t, home)
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			script := func(line string) *exec.Cmd {
				args := strings.Fields(line)
				cmd := exec.CommandContext(ctx, filepath.Join(home, "bin", args[0]), args[1:]...)
				cmd.Dir = home
				return cmd
			}
			path, controller := filepath.Join(home, "config", c.file), testport.FreeAddress(t)
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			edited := strings.NewReplacer("localhost:9092", "127.0.0.1:0", ":9092", "127.0.0.1:0",
				"localhost:9093", controller, ":9093", controller, "/tmp/", "").Replace(string(text))
			if err := os.WriteFile(path, []byte(edited+"http.listeners=\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if out, err := script("kafka-storage.sh format -t V2VpckNvbXBhdFRlc3RzMQ -c config/" + c.file +
				" --add-scram SCRAM-SHA-512=[name=alice,password=p] " + c.format).CombinedOutput(); err != nil {
				t.Fatalf("%v: %s", err, out)
			}
			server := script(c.start + " config/" + c.file)
			server.Stderr = t.Output()
			out, err := server.StdoutPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := server.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { cancel(); _ = server.Wait() }()
			lines := bufio.NewScanner(out)
			for _, want := range []string{
				"Replayed UserScramCredentialRecord creating new entry for alice with mechanism SCRAM_SHA_512",
				"[KafkaRaftServer nodeId=1] Kafka Server started",
			} {
				for !strings.Contains(lines.Text(), want) {
					if !lines.Scan() {
						t.Fatalf("the output lacks %q", want)
					}
				}
			}
		})
	}
}
