package main

import (
	"regexp"
	"strings"
	"testing"

	"weir/cmd/weir/internal/tools"
)

// weir --help fits one screen, and leads to every command.
func TestOverview(t *testing.T) {
	_, help, _ := output(nil, "--help")
	if lines := strings.Count(help, "\n"); lines > 23 || regexp.MustCompile(`.{81}`).MatchString(help) {
		t.Errorf("the help has %d lines, or more than 80 columns:\n%s", lines, help)
	}
	_, kafka, _ := output(nil, "help", "kafka")
	for _, c := range rootCommand(process{}).Commands() {
		page := help
		if _, isKafkas := tools.Find(c.Name()); isKafkas {
			page = kafka
		}
		if c.IsAvailableCommand() && !regexp.MustCompile(`(  |, |weir )`+c.Name()+`[, \n]`).MatchString(page) {
			t.Errorf("the help lacks the command %s:\n%s", c.Name(), page)
		}
	}
}
