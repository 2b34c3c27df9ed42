package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
)

// The address of a cluster comes from the flags, the file of --command-config or the variables.
func TestWhereTheServerIsNamed(t *testing.T) {
	server := brokertest.Start(t).Addr()
	write := func(name, text string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	right := write("right.properties", "bootstrap.servers = "+server+"\n")
	wrong := write("wrong.properties", "bootstrap.servers=wrong\n")
	silent := write("silent.properties", "client.id=me\n")
	for _, c := range []struct{ line, servers, file string }{
		{"-b " + server, "wrong", wrong},
		{"-b " + server + " --command-config " + wrong, "wrong", wrong},
		{"--command-config " + right, "wrong", wrong},
		{"--command-config " + silent, server, wrong},
		{"", server, wrong},
		{"", server, ""},
		{"", "", right},
	} {
		environ := []string{"WEIR_BOOTSTRAP_SERVERS=" + c.servers, "WEIR_COMMAND_CONFIG=" + c.file}
		for _, command := range []string{"topics", "groups", "consume t", "cluster status", "doctor"} {
			var out, errs bytes.Buffer
			args := append(strings.Fields(command), testenv.Fields(c.line)...)
			run(args, process{out: &out, err: &errs, environ: environ})
			text := strings.ReplaceAll(out.String()+errs.String(), wrong, "FILE") // suggested commands keep the file
			if strings.Contains(text, "wrong") || !strings.Contains(text, server) {
				t.Errorf("%q weir %q does not use the right server:\n%s", environ, args, text)
			}
		}
	}
}

// The variables that name a cluster for commands are no settings of a broker.
func TestBrokersIgnoreTheVariablesOfCommands(t *testing.T) {
	var usual, got, errs bytes.Buffer
	run([]string{"config", "print", "--origin"}, process{out: &usual, err: &errs})
	run([]string{"config", "print", "--origin"}, process{out: &got, err: &errs,
		environ: []string{"WEIR_BOOTSTRAP_SERVERS=kafka:9092", "WEIR_COMMAND_CONFIG=client.properties"}})
	if got.String() != usual.String() || errs.Len() > 0 || usual.Len() == 0 {
		t.Errorf("the variables change the settings of a broker:\n%s%s", errs.String(), got.String())
	}
}

// The address of a schema registry has the same precedence.
func TestWhereTheRegistryIsNamed(t *testing.T) {
	server := brokertest.Start(t).Addr()
	var none bytes.Buffer
	run([]string{"topics", "create", "t", "-b", server}, process{out: &none, err: &none})
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, []byte("schema.registry.url=file\nbootstrap.servers="+server+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ line, variable, file, want string }{
		{"--schema-registry flag --command-config " + file, "variable", "", `"flag"`},
		{"--decode --command-config " + file, "variable", "", `"file"`},
		{"--decode", "variable", file, `"variable"`},
		{"--decode", "", file, `"file"`},
		{"--decode -b " + server, "variable", "", `"variable"`},
		{"--decode -b " + server, "", "", "no schema registry is configured"},
		{"-b " + server, "variable", "", "0 records of topic t"},
	} {
		var out, errs bytes.Buffer
		run(append([]string{"consume", "t"}, testenv.Fields(c.line)...), process{out: &out, err: &errs,
			environ: []string{"WEIR_SCHEMA_REGISTRY_URL=" + c.variable, "WEIR_COMMAND_CONFIG=" + c.file}})
		if !strings.Contains(errs.String(), c.want) {
			t.Errorf("weir consume t %s, variable %q, file %q: got %s, want %s", c.line, c.variable, c.file, errs.String(), c.want)
		}
	}
}

func TestMisspelledVariablesOfCommands(t *testing.T) {
	var out, errs bytes.Buffer
	environ := []string{"WEIR_BOOTSTRAP_SERVER=a:1", "WEIR_SCHEMA_REGISTRY_PORT=tcp://a:1", "WEIR_LOST_DATA_POLICY=wait"}
	run([]string{"topics", "-b", brokertest.Start(t).Addr(), "--json"}, process{out: &out, err: &errs, environ: environ})
	if want := "warning: variable WEIR_BOOTSTRAP_SERVER has no effect: did you mean WEIR_BOOTSTRAP_SERVERS?\n"; errs.String() != want {
		t.Errorf("got %q, want %q", &errs, want)
	}
}

func TestServicesWarnOfBrokerVariables(t *testing.T) {
	environ := []string{"WEIR_CONSOLE_READ_ONLY=true", "WEIR_REST_LISTENERS=a:1", "WEIR_SCHEMA_REGISTRY_LISTENERS=a:1",
		"WEIR_REST_PORT=tcp://a:1", "WEIR_SCHEMA_REGISTRY_URL=http://127.0.0.1:1"}
	for command, name := range map[string]string{
		"console": "WEIR_CONSOLE_READ_ONLY", "rest": "WEIR_REST_LISTENERS", "registry": "WEIR_SCHEMA_REGISTRY_LISTENERS",
	} {
		var out, errs bytes.Buffer
		run([]string{command, "--command-config", t.TempDir() + "/absent"}, process{out: &out, err: &errs, environ: environ})
		if got := errs.String(); strings.Count(got, "warning:") != 1 || !strings.Contains(got, name+" has no effect on weir "+command) {
			t.Errorf("%s: got %q", command, got)
		}
	}
}

func TestServiceLinksAreNoConfigs(t *testing.T) {
	var out, errs bytes.Buffer
	environ := []string{"KAFKA_REST_PORT=tcp://a:1", "KAFKA_REST_PROXY_PORT=tcp://a:1", "KAFKA_REST_PROXY_SERVICE_HOST=a", "KAFKA_REST_UNKNOWN=1"}
	run([]string{"rest", "--set", "producer.acks=invalid"}, process{out: &out, err: &errs, environ: environ}) // fails after the warnings
	if got := errs.String(); strings.Count(got, "no effect") != 1 || !strings.Contains(got, "name=unknown") {
		t.Errorf("got %q", got)
	}
}
