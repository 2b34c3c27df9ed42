package tools

import (
	"weir/cmd/weir/internal/tools/flags"
)

// groupFlags are the options of kafka-consumer-groups.
type groupFlags struct {
	*flags.Options
	cluster                                                connection
	group, topic, allTopics, allGroups, timeout            *flags.Option
	list, describe, delete, reset, deleteOffsets, validate *flags.Option
	dryRun, execute, export                                *flags.Option
	toOffset, fromFile, toDatetime, byDuration, shiftBy    *flags.Option
	toEarliest, toLatest, toCurrent                        *flags.Option
	members, verbose, offsets, state, kind                 *flags.Option
	groupScope, groupActions, scenarios                    []*flags.Option
}

func newGroupFlags() *groupFlags {
	o := flags.NewOptions(false)
	f := &groupFlags{Options: o}
	f.cluster.server = o.Value("bootstrap-server", "server to connect to",
		"The brokers to connect to first. REQUIRED except for --validate-regex.")
	f.group = o.Value("group", "group id", "The consumer group.")
	f.topic = o.Value("topic", "topic", "The topic whose offsets are deleted or reset. `topic:0,1,2` means only "+
		"these partitions.")
	f.allTopics = o.Flag("all-topics", "All topics.")
	f.list = o.Flag("list", "List the consumer groups.")
	f.describe = o.Flag("describe", "Show the offsets and the lag of groups.")
	f.allGroups = o.Flag("all-groups", "All consumer groups.")
	f.delete = o.Flag("delete", "Delete groups with their offsets.")
	f.timeout = o.Value("timeout", "timeout (ms)", "How long to wait, for example for a group that is rebalancing.").
		Long().Default("30000")
	f.cluster.config = o.Value("command-config", "command config property file",
		"A properties file for the admin client.")
	f.reset = o.Flag("reset-offsets",
		"Reset the offsets of groups without members.\nWith --dry-run (the default) it only shows the new offsets, "+
			"with --execute it commits them.\n--export prints them as CSV.\n"+
			"The new offsets: --to-datetime, --by-duration, --to-earliest, "+
			"--to-latest, --shift-by, --from-file, --to-current, --to-offset.\n"+
			"The partitions: --all-topics, --topic, or those in the file.")
	f.deleteOffsets = o.Flag("delete-offsets", "Delete offsets of a group.")
	f.dryRun = o.Flag("dry-run", "With --reset-offsets, only show the new offsets.")
	f.execute = o.Flag("execute", "With --reset-offsets, commit the new offsets.")
	f.export = o.Flag("export", "With --reset-offsets, print the new offsets as CSV.")
	f.toOffset = o.Value("to-offset", "offset", "Reset to this offset.").Long()
	f.fromFile = o.Value("from-file", "path to CSV file", "Reset to the offsets in a CSV file.")
	f.toDatetime = o.Value("to-datetime", "datetime", "Reset to a time. Format: 'YYYY-MM-DDThh:mm:ss.sss'")
	f.byDuration = o.Value("by-duration", "duration", "Reset to a time before now. Format: 'PnDTnHnMnS'")
	f.toEarliest = o.Flag("to-earliest", "Reset to the earliest offset.")
	f.toLatest = o.Flag("to-latest", "Reset to the latest offset.")
	f.toCurrent = o.Flag("to-current", "Reset to the committed offset.")
	f.shiftBy = o.Value("shift-by", "number-of-offsets", "Move the committed offset by 'n', which can be negative.").
		Long()
	f.members = o.Flag("members", "With --describe, show the members.").AvailableIf(f.describe)
	f.verbose = o.Flag("verbose", "With --describe, show more.").AvailableIf(f.describe)
	f.offsets = o.Flag("offsets", "With --describe, show the offsets. This is the default.").AvailableIf(f.describe)
	f.state = o.Value("state", "", "With --describe, show the state. With --list, show the states, or only groups in "+
		"some states: "+
		"--list --state stable,empty").Optional().AvailableIf(f.describe, f.list)
	f.kind = o.Value("type", "", "With --list, show the types, or only groups of some types: --list --type "+
		"classic,consumer").Optional().AvailableIf(f.list)
	f.validate = o.Value("validate-regex", "regex", "Check a regular expression in RE2's syntax.")
	f.groupScope = []*flags.Option{f.group, f.allGroups}
	f.groupActions = []*flags.Option{f.list, f.describe, f.delete, f.reset}
	f.scenarios = []*flags.Option{f.toOffset, f.shiftBy, f.toDatetime, f.byDuration, f.toEarliest, f.toLatest,
		f.toCurrent, f.fromFile}
	return f
}

// check returns an error if options are missing or do not go together.
func (f *groupFlags) check(s Streams) error {
	if !f.validate.Given() {
		if err := f.Need(f.cluster.server); err != nil {
			return err
		}
	}
	noScope := flags.Given(f.groupScope...) == 0
	if f.describe.Given() {
		if noScope {
			return f.Misuse("Option %s takes one of these options: %s", f.describe, flags.Names(f.groupScope))
		}
		if views := []*flags.Option{f.members, f.offsets, f.state}; flags.Given(views...) > 1 {
			return f.Misuse("Option %s takes at most one of these options: %s", f.describe, flags.Names(views))
		}
		if f.state.Text() != "" {
			return f.Misuse("Option %s does not take a value for %s", f.describe, f.state)
		}
	}
	if f.delete.Given() {
		if noScope {
			return f.Misuse("Option %s takes one of these options: %s", f.delete, flags.Names(f.groupScope))
		}
		if f.topic.Given() {
			return f.Misuse("The consumer does not support topic-specific offset deletion from a consumer group.")
		}
	}
	if needs := []*flags.Option{f.group, f.topic}; f.deleteOffsets.Given() && flags.Given(needs...) < 2 {
		return f.Misuse("Option %s takes the following options: %s", f.deleteOffsets, flags.Names(needs))
	}
	if f.reset.Given() {
		if err := f.checkReset(s, noScope); err != nil {
			return err
		}
	}
	err := first(f.Exclude(f.group, f.allGroups), f.Exclude(f.group, f.list), f.Exclude(f.topic, f.list, f.describe))
	actions := []*flags.Option{f.list, f.describe, f.delete, f.reset, f.deleteOffsets, f.validate}
	if err == nil && flags.Given(actions...) != 1 {
		return f.Misuse("Command must include exactly one action: --list, --describe, --delete, --reset-offsets, " +
			"--delete-offsets, --validate-regex")
	}
	return err
}

func (f *groupFlags) checkReset(s Streams, noScope bool) error {
	if f.dryRun.Given() && f.execute.Given() {
		return f.Misuse("Option %s only accepts one of %s and %s", f.reset, f.execute, f.dryRun)
	}
	if flags.Given(f.dryRun, f.execute) == 0 {
		s.printError("WARN: No action will be performed as the --execute option is missing. In version 5.0, this " +
			"command will require either " +
			"--dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are " +
			"scripting this command and want " +
			"to keep the current default behavior without prompting.")
	}
	if noScope {
		return f.Misuse("Option %s takes one of these options: %s", f.reset, flags.Names(f.groupScope))
	}
	for _, used := range []*flags.Option{f.toOffset, f.toDatetime, f.byDuration, f.toEarliest, f.toLatest, f.toCurrent,
		f.shiftBy, f.fromFile} {
		if err := f.Exclude(used, flags.Without(f.scenarios, used)...); err != nil {
			return err
		}
	}
	return nil
}
