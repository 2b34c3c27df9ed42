package tools

import (
	"strings"
	"testing"

	"weir/controller"
)

// A command line with any other effect must wait for a broker.
func TestAddedCredentials(t *testing.T) {
	const scram = " --add-config SCRAM-SHA-256=[password=p],SCRAM-SHA-512=[password=p]"
	configs, _ := Find("kafka-configs")
	for line, want := range map[string]int{
		"--alter --force --entity-type users --entity-name u" + scram: 2,
		"--alter --user u --add-config SCRAM-SHA-512=[password=p]":    1,
		"--alter --user u" + scram + ",producer_byte_rate=1":          0,
		"--alter --user u --delete-config SCRAM-SHA-256" + scram:      0,
		"--alter --user u --client c" + scram:                         0,
		"--alter --user-defaults" + scram:                             0,
		"--describe --user u":                                         0,
	} {
		_, batch, err := configs.AddedCredentials(strings.Fields("--bootstrap-server b " + line))
		if _, records, _ := controller.DecodeBatch(batch); err != nil || len(records) != want {
			t.Errorf("%s: got %d credentials (error: %v), want %d", line, len(records), err, want)
		}
	}
}
