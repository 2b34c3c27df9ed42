package main

import (
	"bufio"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/security/connect"
)

// Clients without credentials reach a secured broker, once the file has the right password.
func TestProxyWithClientFile(t *testing.T) {
	t.Parallel()
	broker := brokertest.Start(t, securedBy("ann", "hush")...).Addr()
	withServers := func(password string) string {
		name := writeClientSettings(t, "ann", password)
		text, err := os.ReadFile(name)
		if err == nil {
			err = os.WriteFile(name, append(text, "\nbootstrap.servers="+broker...), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
		return name
	}
	right, wrong := withServers("hush"), withServers("wrong")
	flags := func(file string) []string {
		return []string{"--command-config", file, "--listen", "127.0.0.1:0", "--single"}
	}
	for file, want := range map[string]int{right: 0, wrong: 1} {
		code, out, errs := output(nil, append([]string{"proxy", "check", "--from", "127.0.0.1"}, flags(file)...)...)
		if code != want || strings.HasSuffix(out, ": ok\n") != (want == 0) || strings.Contains(errs, "cannot authenticate") != (want == 1) {
			t.Errorf("exit code %d, want %d: %s%s", code, want, out, errs)
		}
	}

	c := command(t, append([]string{"proxy"}, flags(wrong)...)...)
	out, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	c.Stderr = c.Stdout
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	await := func(pattern string) []string {
		t.Helper()
		for want := regexp.MustCompile(pattern); lines.Scan(); {
			if found := want.FindStringSubmatch(lines.Text()); found != nil {
				return found
			}
		}
		t.Fatalf("no line matches %s", pattern)
		return nil
	}
	addr := await(`^ready: proxy .*?(127\S+) for ` + broker)[1]
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if _, err := connect.AskVersion(connect.Requests(nc, "test")); err == nil {
		t.Error("the proxy responds although the broker rejects it")
	}
	await("a broker rejected the proxy's credentials")
	if err := os.Rename(right, wrong); err != nil {
		t.Fatal(err)
	}
	await("the configuration was reloaded")
	weir(t, "topics", "create", "orders", "-b", addr)
}

func TestClientFileBesideYAML(t *testing.T) {
	for want, args := range map[string][]string{
		"set upstream and upstream-sasl.settings-file in p.yaml": {"proxy", "p.yaml", "--command-config", "c"},
		"--command-config cannot be combined":                    {"proxy", "check", "p.yaml", "--command-config", "c"},
		"--upstream cannot be combined":                          {"proxy", "check", "p.yaml", "--upstream", "a:1"},
		"requires a YAML file or --command-config":               {"proxy", "check"},
		"--replace requires a YAML file":                         {"proxy", "--replace", "--command-config", "c"},
	} {
		if code, _, errs := output(nil, args...); code != 1 || !strings.Contains(errs, want) {
			t.Errorf("%v: exit code %d, %s", args, code, errs)
		}
	}
}
