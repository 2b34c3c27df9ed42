package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"regexp"
	"testing"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/tools"
	"weir/config"
	"weir/internal/repo/promise"
)

// flagName finds the flags in a help text: "  -h, --help  ...".
var flagName = regexp.MustCompile(`(?m)^ +(-\w, )?(--[\w-]+)`)

// kafkaFlag finds the flags in the usage of one of Kafka's commands: "* --topic <String>  ...".
var kafkaFlag = regexp.MustCompile(`(?m)^ *(?:\* )?(?:-\w, )?(--\w[\w.-]*)`)

// commandLines lists c and the commands below it, with their flags.
func commandLines(c *cobra.Command) []string {
	lines := []string{"command " + c.CommandPath()}
	if kafka, ok := tools.Find(c.Name()); ok {
		var help bytes.Buffer
		kafka.Run(context.Background(), []string{"--help"}, tools.Streams{Out: &help, Err: &help})
		for _, m := range kafkaFlag.FindAllStringSubmatch(help.String(), -1) {
			lines = append(lines, fmt.Sprintf("flag %s %s", c.CommandPath(), m[1]))
		}
		return lines
	}
	c.InitDefaultHelpFlag()
	for _, m := range flagName.FindAllStringSubmatch(c.Flags().FlagUsages(), -1) {
		lines = append(lines, fmt.Sprintf("flag %s %s%s %s",
			c.CommandPath(), m[1], m[2], c.Flags().Lookup(m[2][2:]).Value.Type()))
	}
	for _, sub := range c.Commands() {
		lines = append(lines, commandLines(sub)...)
	}
	return lines
}

// settingLines lists every setting, with the type of its value.
func settingLines() []string {
	var lines []string
	for _, scope := range []struct {
		name  string
		scope config.Scope
	}{{"broker", config.BrokerScope}, {"topic", config.TopicScope}, {"group", config.GroupScope},
		{"client-metrics", config.ClientMetricsScope}} {
		for _, s := range config.Settings(scope.scope) {
			lines = append(lines, fmt.Sprintf("setting %s %s %v", scope.name, s.Name, s.Type))
		}
	}
	return lines
}

func TestPromises(t *testing.T) {
	root := rootCommand(process{out: io.Discard, err: io.Discard})
	promise.Check(t, "../../docs/api/binary.txt", append(commandLines(root), settingLines()...),
		func(string) bool { return true })
}
