package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestRunArguments(t *testing.T) {
	for line, want := range map[string]string{
		"run":                                   commandAfterDash,
		"run pytest":                            commandAfterDash,
		"run pytest -x":                         commandAfterDash,
		"run --nodes 3 --":                      commandAfterDash,
		"run npm test -- --watch":               `"npm test" is before --`,
		"run --default-ports --port 1 -- true":  "[default-ports port]",
		"run --config /dev/stdin -- true":       "the input is the command's",
		"run --report a.properties -- true":     "ends with .html",
		"run --report a.html --explore -- true": "--report describes one run",
		"run /dev/stdin -- true":                "the input is the command's",
		"run --default-ports --set listeners=PLAINTEXT://localhost:9093 -- true": "does not serve port 9092",
		"run --default-ports --set schema.registry.listeners= -- true":           "does not serve port 8081",
	} {
		if code, out, errs := output(nil, strings.Fields(line)...); code != 1 || out != "" || !strings.Contains(errs, want) {
			t.Errorf("%s: exit %d, %q, %q, want %q", line, code, out, errs, want)
		}
	}
}

func TestRunBrokerArguments(t *testing.T) {
	const registry = " --set=schema.registry.listeners="
	for line, want := range map[string]string{
		"--ephemeral": "",
		"a.properties --set a=1,2 --nodes 3 --set b=": "--nodes=3 --set=a=1,2 --set=b= a.properties",
		"--default-ports --set a=1":                   "--set=listeners=PLAINTEXT://localhost:9092" + registry + "http://localhost:8081 --set=a=1",
		"--default-ports --secure tls":                "--set=listeners=SSL://localhost:9092" + registry + "http://localhost:8081 --secure=tls",
		"--default-ports --secure both":               "--set=listeners=SASL_SSL://localhost:9092 --secure=both",
		"--default-ports --secure both --with-registry": "--set=listeners=SASL_SSL://localhost:9092" + registry +
			"https://localhost:8081 --secure=both --with-registry=true",
	} {
		var flags testBrokerFlags
		c := &cobra.Command{}
		flags.add(c)
		if err := c.ParseFlags(strings.Fields(line)); err != nil {
			t.Fatal(err)
		}
		if got := flags.arguments(c.Flags().Args()); !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}
