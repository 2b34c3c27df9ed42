package tools

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Wrong command lines get the sentences of Kafka's tool, before anything is asked of a broker.
func TestStreamsGroupsMisuse(t *testing.T) {
	for _, c := range [][2]string{
		{"--list --describe --all-groups", "Command must include exactly one action: --list, --describe, --delete, " +
			"--reset-offsets, or --delete-offsets."},
		{"--describe", "Option [describe] takes one of these options: [all-groups], [group]"},
		{"--reset-offsets --group g", "Option [reset-offsets] takes the option: [execute] or [dry-run]"},
		{"--delete --group g --all-input-topics",
			"Kafka Streams does not support topic-specific offset deletion from a streams group."},
		{"--list --execute", "Only Option [reset-offsets] accepts [execute] or [dry-run]"},
	} {
		var out, errs bytes.Buffer
		args := append([]string{"--bootstrap-server", "127.0.0.1:1"}, strings.Fields(c[0])...)
		code := runStreamsGroups(t.Context(), args, Streams{Out: &out, Err: &errs})
		if code != 1 || !strings.Contains(errs.String(), c[1]) {
			t.Errorf("%s: exit code %d, %.200q, want %q", c[0], code, errs.String(), c[1])
		}
	}
}

// A topology is printed as Kafka Streams prints it.
func TestFormatTopology(t *testing.T) {
	sink := "out"
	part := kmsg.TopologyDescriptionSubtopology{SubtopologyID: "0", Nodes: []kmsg.TopologyDescriptionNode{
		{Name: "in", NodeType: 1, SourceTopics: []string{"b", "a"}, Successors: []string{"count"}},
		{Name: "count", NodeType: 2, Stores: []string{"counts"}, Successors: []string{"sink"}},
		{Name: "sink", NodeType: 3, SinkTopic: &sink},
	}}
	d := &kmsg.StreamsGroupDescribeResponseGroupTopologyDescription{
		Subtopologies: []kmsg.TopologyDescriptionSubtopology{part},
	}
	want := `Topologies:
   Sub-topology: 0
    Source: in (topics: [a, b])
      --> count
    Processor: count (stores: [counts])
      --> sink
      <-- in
    Sink: sink (topic: out)
      <-- count

`
	if got := formatTopology(d); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
