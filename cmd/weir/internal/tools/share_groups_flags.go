package tools

import "weir/cmd/weir/internal/tools/flags"

// newShareGroups returns the command with its options.
func newShareGroups(s Streams) *groupTool {
	o := flags.NewOptions(false)
	// kafka-share-groups lacks these options of kafka-consumer-groups, so they are never set.
	f := &groupFlags{Options: o, shiftBy: &flags.Option{}, byDuration: &flags.Option{}}
	f.cluster.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	f.group = o.Value("group", "group id", "The share group.")
	f.topic = o.Value("topic", "topic", "The topic whose offsets are deleted or reset. For a reset, `topic:0,1,2` "+
		"means only these partitions.")
	f.allTopics = o.Flag("all-topics", "With --reset-offsets, all topics of the group.")
	f.list = o.Flag("list", "List the share groups.")
	f.describe = o.Flag("describe", "Show where the unfinished records of groups begin.")
	f.allGroups = o.Flag("all-groups", "All share groups.")
	f.delete = o.Flag("delete", "Delete groups.")
	f.timeout = o.Value("timeout", "timeout (ms)", "How long to wait for the cluster.").Long().Default("30000")
	f.cluster.config = o.Value("command-config", "command config property file",
		"A properties file for the admin client.")
	f.reset = o.Flag("reset-offsets",
		"Reset the offsets of a group without members.\nWith --dry-run it only shows the new offsets, with --execute "+
			"it sets them.\n--export prints them as CSV.\n"+
			"The new offsets: --to-datetime, --to-earliest, --to-latest, --from-file, --to-current, "+
			"--to-offset.\nThe partitions: --all-topics, --topic, or those in the file.")
	f.deleteOffsets = o.Flag("delete-offsets", "Delete the offsets of a group without members, for some topics.")
	f.dryRun = o.Flag("dry-run", "With --reset-offsets, only show the new offsets.")
	f.execute = o.Flag("execute", "With --reset-offsets, set the new offsets.")
	f.export = o.Flag("export", "With --reset-offsets, print the new offsets as CSV.")
	f.toOffset = o.Value("to-offset", "offset", "Reset to this offset.").Long()
	f.fromFile = o.Value("from-file", "path to CSV file", "Reset to the offsets in a CSV file.")
	f.toDatetime = o.Value("to-datetime", "datetime", "Reset to a time. Format: 'YYYY-MM-DDThh:mm:ss.sss'")
	f.toEarliest = o.Flag("to-earliest", "Reset to the earliest offset.")
	f.toLatest = o.Flag("to-latest", "Reset to the latest offset.")
	f.toCurrent = o.Flag("to-current", "Reset to the current offset.")
	f.members = o.Flag("members", "With --describe, show the members.").AvailableIf(f.describe)
	f.offsets = o.Flag("offsets", "With --describe, show the offsets. This is the default.").AvailableIf(f.describe)
	f.state = o.Value("state", "", "With --describe, show the state. With --list, show the states, or only groups in "+
		"some states: "+
		"Empty, Stable, Dead.").Optional().AvailableIf(f.describe, f.list)
	f.verbose = o.Flag("verbose", "With --describe, show more.").AvailableIf(f.describe)
	f.groupScope = []*flags.Option{f.group, f.allGroups}
	f.scenarios = []*flags.Option{f.toOffset, f.toDatetime, f.toEarliest, f.toLatest, f.toCurrent, f.fromFile}
	return &groupTool{groupFlags: f, Streams: s}
}

// checkShareFlags returns an error if options are missing or do not go together.
func (t *groupTool) checkShareFlags() error {
	if err := t.Need(t.cluster.server); err != nil {
		return err
	}
	views := []*flags.Option{t.members, t.offsets, t.state}
	noScope := flags.Given(t.groupScope...) == 0
	switch {
	case t.describe.Given() && noScope:
		return t.Misuse("Option %s takes one of these options: %s", t.describe, sortedNames(t.groupScope))
	case t.describe.Given() && flags.Given(views...) > 1:
		return t.Misuse("Option %s takes at most one of these options: %s", t.describe, sortedNames(views))
	case t.describe.Given() && t.state.Text() != "":
		return t.Misuse("Option %s does not take a value for %s", t.describe, t.state)
	case t.delete.Given() && noScope:
		return t.Misuse("Option %s takes the options %s or %s.", t.delete, t.group, t.allGroups)
	case t.delete.Given() && flags.Given(t.groupScope...) == 2:
		return t.Misuse("Option %s takes either %s or %s, not both.", t.delete, t.group, t.allGroups)
	case t.delete.Given() && flags.Given(t.topic, t.allTopics) > 0:
		return t.Misuse("Option %s does not take the options %s or %s.", t.delete, t.topic, t.allTopics)
	case t.deleteOffsets.Given() && flags.Given(t.group, t.topic) < 2:
		return t.Misuse("Option %s takes the following options: %s",
			t.deleteOffsets, sortedNames([]*flags.Option{t.group, t.topic}))
	}
	if t.reset.Given() {
		if err := t.checkShareReset(); err != nil {
			return err
		}
	}
	err := first(t.Exclude(t.group, t.allGroups), t.Exclude(t.group, t.list),
		t.Exclude(t.topic, t.list, t.describe, t.delete))
	actions := []*flags.Option{t.list, t.describe, t.delete, t.reset, t.deleteOffsets}
	if err == nil && flags.Given(actions...) != 1 {
		return t.Misuse("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, " +
			"--delete-offsets.")
	}
	return err
}

func (t *groupTool) checkShareReset() error {
	scope := []*flags.Option{t.topic, t.allTopics, t.fromFile}
	switch {
	case flags.Given(t.dryRun, t.execute) == 2:
		return t.Misuse("Option %s only accepts one of %s and %s", t.reset, t.execute, t.dryRun)
	case flags.Given(t.dryRun, t.execute) == 0:
		return t.Misuse("Option %s takes the option: %s or %s", t.reset, t.execute, t.dryRun)
	case !t.group.Given():
		return t.Misuse("Option %s takes the option: %s", t.reset, t.group)
	case flags.Given(scope...) == 0:
		return t.Misuse("Option %s takes one of these options: %s", t.reset, sortedNames(scope))
	}
	for _, used := range scope {
		if err := t.Exclude(used, flags.Without(scope, used)...); err != nil {
			return err
		}
	}
	if flags.Given(t.scenarios...) == 0 {
		return t.Misuse("Option %s takes one of these options: %s", t.reset, sortedNames(t.scenarios))
	}
	for _, used := range t.scenarios {
		if err := t.Exclude(used, flags.Without(t.scenarios, used)...); err != nil {
			return err
		}
	}
	return nil
}
