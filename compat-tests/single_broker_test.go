package compat

import (
	"regexp"
	"strings"
	"testing"

	"weir/compat-tests/internal/manual"
)

// Each recipe of docs/operate/single-broker.md runs as printed.
func TestSingleBrokerPage(t *testing.T) {
	page, binary := readPage(t, "operate/single-broker.md")
	for _, m := range regexp.MustCompile(`(?m)^## (.*)`).FindAllStringSubmatch(page, -1) {
		heading := m[1]
		switch heading {
		case "Connect from a container to a broker on the host", // TestHostRecipe in compose
			"Run broker, registry and console in Docker", // TestRecipe in compose
			"Run Kafka Connect or Debezium":              // TestDebeziumRecipe in tools
			continue
		}
		t.Run(heading, func(t *testing.T) {
			port := freePort(t)
			// Tests listen only on loopback, and on free ports.
			text := strings.NewReplacer("0.0.0.0:9092", "127.0.0.1:"+port, "192.168.1.20:9092", "localhost:"+port).
				Replace(manual.Section(t, page, heading))
			shell, steps := manual.StartAtDefaults(t, binary, port, text)
			if !strings.Contains(steps[0].Commands, "cp -a data") {
				shell.Follow(steps...)
				return
			}
			shell.Run(manual.InBackground(t, "weir broker", port))
			shell.Run("echo tea | weir produce orders")
			shell.Follow(steps...)
			shell.Run("rm -r data")
			shell.Follow(manual.Step{Commands: "weir consume orders", Output: "tea"})
		})
	}
}
