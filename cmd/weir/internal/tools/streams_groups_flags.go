package tools

import (
	"fmt"
	"slices"
	"strings"

	"weir/cmd/weir/internal/tools/flags"
)

// newStreamsGroups returns the command with its options.
func newStreamsGroups(s Streams) *streamsGroups {
	o := flags.NewOptions(false)
	f := &groupFlags{Options: o}
	t := &streamsGroups{groupTool: &groupTool{groupFlags: f, Streams: s}}
	f.cluster.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	f.group = o.Value("group", "group id", "The streams group.")
	f.topic = o.Value("input-topic", "topic", "The input topic whose offsets are deleted or reset. `topic:0,1,2` "+
		"means only these partitions.")
	f.allTopics = o.Flag("all-input-topics", "All input topics of the group.")
	f.list = o.Flag("list", "List the streams groups.")
	f.describe = o.Flag("describe", "Show the lag of groups.")
	f.allGroups = o.Flag("all-groups", "All streams groups.")
	f.delete = o.Flag("delete", "Delete groups with their offsets.")
	f.deleteOffsets = o.Flag("delete-offsets", "Delete offsets of a group.")
	f.timeout = o.Value("timeout", "timeout (ms)", "How long to wait for a group.").Long().Default("30000")
	f.cluster.config = o.Value("command-config", "command config property file",
		"A properties file for the admin client.")
	f.state = o.Value("state", "", "With --describe, show the state. With --list, show the states, or only groups in "+
		"some states.").Optional().
		AvailableIf(f.describe, f.list)
	f.members = o.Flag("members", "With --describe, show the members and their tasks.").AvailableIf(f.describe)
	f.offsets = o.Flag("offsets", "With --describe, show the offsets. This is the default.").AvailableIf(f.describe)
	t.topology = o.Flag("topology", "With --describe, show the topology, if the brokers keep descriptions.").
		AvailableIf(f.describe)
	f.verbose = o.Flag("verbose", "With --describe, show more.").AvailableIf(f.describe)
	f.reset = o.Flag("reset-offsets",
		"Reset the offsets of groups without members.\n"+
			"With --dry-run it only shows the new offsets, with --execute it "+
			"commits them.\n--export prints them as CSV.\n"+
			"The new offsets: --to-datetime, --by-duration, --to-earliest, --to-latest, --shift-by, "+
			"--from-file, --to-current, --to-offset.\n"+
			"The partitions: --all-input-topics, --input-topic, or those in the file.")
	f.toOffset = o.Value("to-offset", "offset", "Reset to this offset.").Long()
	f.fromFile = o.Value("from-file", "path to CSV file", "Reset to the offsets in a CSV file.")
	f.toDatetime = o.Value("to-datetime", "datetime", "Reset to a time. Format: 'YYYY-MM-DDThh:mm:ss.sss'")
	f.byDuration = o.Value("by-duration", "duration", "Reset to a time before now. Format: 'PnDTnHnMnS'")
	f.toEarliest = o.Flag("to-earliest", "Reset to the earliest offset.")
	f.toLatest = o.Flag("to-latest", "Reset to the latest offset.")
	f.toCurrent = o.Flag("to-current", "Reset to the committed offset.")
	f.shiftBy = o.Value("shift-by", "number-of-offsets", "Move the committed offset by 'n', which can be negative.").
		Long()
	t.internal = o.Value("delete-internal-topic", "", "With --reset-offsets --execute, delete this internal topic too.")
	t.allInternal = o.Flag("delete-all-internal-topics",
		"With --delete, or with --reset-offsets --execute, delete all internal topics too.")
	f.dryRun = o.Flag("dry-run", "With --reset-offsets, only show the new offsets.")
	f.execute = o.Flag("execute", "With --reset-offsets, commit the new offsets.")
	f.export = o.Flag("export", "With --reset-offsets, print the new offsets as CSV.")
	f.groupScope = []*flags.Option{f.group, f.allGroups}
	f.scenarios = []*flags.Option{f.toOffset, f.shiftBy, f.toDatetime, f.byDuration, f.toEarliest, f.toLatest,
		f.toCurrent, f.fromFile}
	return t
}

// check returns an error if options are missing or do not go together.
func (t *streamsGroups) check() error {
	if err := t.Need(t.cluster.server); err != nil {
		return err
	}
	noScope := flags.Given(t.groupScope...) == 0
	topics := []*flags.Option{t.topic, t.allTopics}
	for _, action := range []*flags.Option{t.describe, t.delete, t.reset} {
		if action.Given() && noScope && (action != t.reset || flags.Given(t.dryRun, t.execute) == 1) {
			return t.Misuse("Option %s takes one of these options: %s", action, sortedNames(t.groupScope))
		}
	}
	views := []*flags.Option{t.members, t.offsets, t.state, t.topology}
	if t.describe.Given() && flags.Given(views...) > 1 {
		return t.Misuse("Option %s takes at most one of these options: %s", t.describe, sortedNames(views))
	}
	switch {
	case t.describe.Given() && t.state.Text() != "":
		return t.Misuse("Option %s does not take a value for %s", t.describe, t.state)
	case t.delete.Given() && flags.Given(topics...) > 0:
		return t.Misuse("Kafka Streams does not support topic-specific offset deletion from a streams group.")
	case t.deleteOffsets.Given() && (flags.Given(topics...) == 0 || !t.group.Given()):
		return t.Misuse("Option %s takes the %s and one of these options: %s",
			t.deleteOffsets, t.group, sortedNames(topics))
	case t.reset.Given() && flags.Given(t.dryRun, t.execute) == 2:
		return t.Misuse("Option %s only accepts one of %s and %s", t.reset, t.execute, t.dryRun)
	case t.reset.Given() && flags.Given(t.dryRun, t.execute) == 0:
		return t.Misuse("Option %s takes the option: %s or %s", t.reset, t.execute, t.dryRun)
	case t.allInternal.Given() && flags.Given(t.reset, t.delete) == 0:
		return t.Misuse("Option %s takes one of these options: %s",
			t.allInternal, sortedNames([]*flags.Option{t.reset, t.delete}))
	case t.allInternal.Given() && t.reset.Given() && !t.execute.Given():
		return t.Misuse("Option %s takes %s when %s is used.", t.allInternal, t.execute, t.reset)
	case !t.allInternal.Given() && t.internal.Given() && flags.Given(t.reset, t.execute) < 2:
		return t.Misuse("Option %s takes %s when %s is used.", t.internal, t.reset, t.execute)
	case flags.Given(t.dryRun, t.execute) > 0 && !t.reset.Given():
		return t.Misuse("Only Option %s accepts %s or %s", t.reset, t.execute, t.dryRun)
	}
	err := first(t.Exclude(t.list, t.members, t.offsets, t.topology), t.Exclude(t.group, t.allGroups),
		t.Exclude(t.group, t.list),
		t.Exclude(t.topic, t.list, t.describe, t.delete))
	for _, used := range t.scenarios {
		if t.reset.Given() && err == nil {
			err = t.Exclude(used, flags.Without(t.scenarios, used)...)
		}
	}
	actions := []*flags.Option{t.list, t.describe, t.delete, t.reset, t.deleteOffsets}
	if err == nil && flags.Given(actions...) != 1 {
		return t.Misuse("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or " +
			"--delete-offsets.")
	}
	return err
}

// sortedNames lists options as Kafka's tool does.
func sortedNames(options []*flags.Option) string {
	names := make([]string, len(options))
	for i, o := range options {
		names[i] = fmt.Sprint(o)
	}
	slices.Sort(names)
	return strings.Join(names, ", ")
}
