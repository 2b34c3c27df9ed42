package config

import (
	"regexp"
	"strings"
	"time"

	"weir/internal/text/timestamp"
)

// BranchTopics is the setting of brokers with the topics that they take from another cluster.
const BranchTopics = "branch.topics"

// branchTable has the settings of a broker that shows the topics of another cluster, sorted by
// name. Kafka has none.
var branchTable = []Setting{
	{Name: "branch", Type: List, Honoured: true, Weir: true, Rule: &hostsAndPorts,
		Doc: "Bootstrap servers of a source cluster. The broker starts with its topics, records and " +
			"committed offsets, and never changes it. See weir branch."},
	{Name: "branch.at", Type: String, Null: true, Honoured: true, Weir: true, Rule: &moment,
		Doc: "Omit records from this time on, as for --since: 2026-12-01T08:00 (local time by default), or " +
			"7d for seven days before the branch's first start. Default: that start."},
	{Name: "branch.cache.bytes", Type: Long, Default: "10737418240", Honoured: true, Weir: true,
		Rule: &atLeast0,
		Doc: "Disk space for a branch's cache of source records. Compacted topics are kept even " +
			"beyond it."},
	{Name: "branch.command.config", Type: String, Null: true, Honoured: true, Weir: true,
		Doc: "A client properties file for the source cluster, such as for TLS and authentication."},
	{Name: "branch.copy", Type: Boolean, Default: "false", Honoured: true, Weir: true,
		Doc: "Copy all source records in the background, regardless of branch.cache.bytes. The " +
			"branch then no longer needs the source."},
	{Name: BranchTopics, Type: String, Null: true, Honoured: true, Weir: true,
		Rule: &topicPattern,
		Doc: "Comma-separated regular expressions for the topics to branch or follow, such as " +
			"orders.*. Default: all topics."},
}

// The settings of topics in a branch show where the older records come from. Clients cannot change
// them. The broker sets BranchSource when it creates a branch, and computes the others when a
// client asks for them.
const (
	BranchSource      = "branch.source"
	BranchRecords     = "branch.records"
	BranchRecordsHere = "branch.records.here"
)

// branchTopicTable has these settings, sorted by name.
var branchTopicTable = []Setting{
	{Name: BranchRecords, Type: Long, Default: "0", Scope: TopicScope, Honoured: true, Weir: true,
		Internal: true, Fixed: true,
		Doc: "How many remote records of this topic clients can read. The number counts offsets: a " +
			"compacted topic has fewer records."},
	{Name: BranchRecordsHere, Type: Long, Default: "0", Scope: TopicScope, Honoured: true,
		Weir: true, Internal: true, Fixed: true,
		Doc: "How many of the remote records this broker has fetched."},
	{Name: BranchSource, Type: String, Scope: TopicScope, Honoured: true, Weir: true,
		Internal: true, Fixed: true,
		Doc: "The source cluster of this topic's remote records. The broker fetches them on demand."},
}

var (
	moment = Rule{
		Custom:       checkMoment,
		CustomAllows: "a time such as 2026-12-01, 2026-12-01T08:00 or 2026-12-01T08:00:00Z, or a duration such as 7d",
	}
	topicPattern = Rule{
		Custom:       checkTopicPattern,
		CustomAllows: "a regular expression for the whole name of a topic, such as orders.*",
	}
)

// ParseMoment parses the value of branch.at: what timestamp.ParseTyped accepts, and a date with spaces
// anywhere or directly before its UTC offset. isFixed is false if the result depends on now.
func ParseMoment(value string, now time.Time) (at time.Time, isFixed, ok bool) {
	compact := strings.Join(strings.Fields(value), "")
	hasDate, isNumber := timestamp.HasDate(compact), strings.Trim(compact, "0123456789") == ""
	if at, ok = timestamp.ParseTyped(value, now); !ok && hasDate {
		date, clock := compact[:timestamp.DateLength], strings.TrimLeft(compact[timestamp.DateLength:], "Tt")
		at, ok = timestamp.ParseTyped(strings.TrimSpace(date+" "+clock), now)
	}
	if first := time.UnixMilli(1); ok && at.Before(first) { // a branch stores 0 for "now"
		at = first
	}
	return at, ok && (hasDate || isNumber), ok
}

func checkMoment(name, value string) string {
	if _, _, ok := ParseMoment(value, time.Time{}); !ok {
		return "Invalid value " + value + " for configuration " + name + ": Expected a time"
	}
	return ""
}

func checkTopicPattern(name, value string) string {
	if _, err := TopicPattern(value); err != nil {
		return "Invalid value " + value + " for configuration " + name +
			": Expected a regular expression: " + err.Error()
	}
	return ""
}

// TopicPattern compiles the value of branch.topics. As in Kafka's commands, the expression must
// match the whole name, and a comma separates several expressions.
func TopicPattern(text string) (*regexp.Regexp, error) {
	var pattern strings.Builder
	braces := 0
	for _, c := range strings.TrimSpace(text) {
		switch c {
		case '{':
			braces++
		case '}':
			braces--
		}
		if c == ',' && braces <= 0 { // that of a{1,2} is part of the expression
			c = '|'
		}
		pattern.WriteRune(c)
	}
	if _, err := regexp.Compile(pattern.String()); err != nil {
		return nil, err
	}
	return regexp.Compile("^(?:" + pattern.String() + ")$")
}
