package main

import (
	"errors"
	"strings"
	"testing"
)

func TestConfigPrintHidesPasswordInURL(t *testing.T) {
	_, out, _ := output(nil, "config", "print", "--set", "confluent.schema.registry.url=http://ada:hunter2@registry")
	if want := "\n#confluent.schema.registry.url=http://ada:[hidden]@registry\n"; !strings.Contains(out, want) {
		t.Errorf("the output lacks %q", want)
	}
}

func TestErrorsDoNotControlTheTerminal(t *testing.T) {
	if _, _, errs := output(nil, "groups", "delete", "g", "--command-config", "\x1b[2J"); !strings.Contains(errs, `\x1b[2J`) {
		t.Errorf("got %q", errs)
	}
	var out strings.Builder
	process{err: &out}.printError(errors.New("a\r\u009b\nb"))
	if want := "weir: a\\r\\u009b\nb\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}
