package main

import (
	"bytes"
	"strings"
	"testing"
)

// A wrong command line says what the user may have meant, also if it has flags of the right one.
func TestMistypedCommands(t *testing.T) {
	for line, want := range map[string]string{
		"topic":                              `unknown command "topic" for "weir": did you mean topics?`,
		"topic -b kafka:9092":                `unknown command "topic" for "weir": did you mean topics?`,
		"produc orders -b kafka:9092":        `unknown command "produc" for "weir": did you mean produce?`,
		"nodes -b kafka:9092":                `unknown command "nodes" for "weir": did you mean brokers?`,
		"acl --bootstrap-server x":           `unknown command "acl" for "weir": did you mean acls?`,
		"user -b kafka:9092":                 `unknown command "user" for "weir": did you mean users?`,
		"serve":                              `unknown command "serve" for "weir": did you mean broker?`,
		"frobnicate -b kafka:9092":           `unknown command "frobnicate" for "weir"`,
		"cluster statsu -b kafka:9092":       `unknown command "statsu" for "weir cluster": did you mean status?`,
		"topics creat orders":                `unknown command "creat" for "weir topics": did you mean create?`,
		"topics creat o --partitions 3":      `unknown command "creat" for "weir topics": did you mean create?`,
		"topics orders --partitions 3":       `unknown flag: --partitions`,
		"topics create o --partitions x":     `invalid argument "x" for "--partitions" flag: want a whole number`,
		"topics create o --replicas 1e9":     `invalid argument "1e9" for "--replicas" flag: want a whole number`,
		"topics create o --replicas 9999999": `invalid argument "9999999" for "--replicas" flag: the number is too large`,
		"consume o --partition 1,x":          `invalid argument "1,x" for "-p, --partition" flag: want a whole number`,
		"consume":                            `accepts 1 arg(s), received 0: type weir consume topic [flags]`,
	} {
		var out, errs bytes.Buffer
		code := run(strings.Fields(line), process{out: &out, err: &errs})
		if code != 1 || errs.String() != "weir: "+want+"\n" {
			t.Errorf("weir %s: exit code %d, %s%s\nwant %s", line, code, out.String(), errs.String(), want)
		}
	}
}
