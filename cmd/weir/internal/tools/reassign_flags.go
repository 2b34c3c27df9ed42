package tools

import (
	"slices"

	"weir/cmd/weir/internal/tools/flags"
)

// reassignFlags are the options of kafka-reassign-partitions.
type reassignFlags struct {
	*flags.Options
	verify, generate, execute, cancel, list      *flags.Option
	server, controller, config                   *flags.Option
	file, topicsFile, brokers                    *flags.Option
	noRacks, throttle, dirThrottle, timeout      *flags.Option
	additional, preserveThrottles, fixedReplicas *flags.Option
}

func newReassignFlags() *reassignFlags {
	o := flags.NewOptions(false)
	f := &reassignFlags{Options: o}
	f.verify = o.Flag("verify", "Show whether the reassignment in --reassignment-json-file is complete, and then "+
		"remove its throttles.")
	f.generate = o.Flag("generate", "Propose a reassignment. Nothing is changed.")
	f.execute = o.Flag("execute", "Start the reassignment in --reassignment-json-file.")
	f.cancel = o.Flag("cancel", "Cancel the reassignment in --reassignment-json-file.")
	f.list = o.Flag("list", "List the partitions that are being reassigned.")
	f.server = o.Value("bootstrap-server", "Server(s) to use for bootstrapping", "The brokers to connect to first.").
		Optional()
	f.config = o.Value("command-config", "Admin client property file", "A properties file for the admin client.")
	f.file = o.Value("reassignment-json-file", "manual assignment json file path",
		"A JSON file with the new replicas:\n"+
			"{\"partitions\":\n\t[{\"topic\": \"foo\",\n\t  \"partition\": 1,\n\t  \"replicas\": [1,2,3],\n"+
			"\t  \"log_dirs\": [\"dir1\",\"dir2\",\"dir3\"] }],\n\"version\":1\n}\n"+
			"\"log_dirs\" can be left out. It has a log directory or \"any\" for each replica.")
	f.topicsFile = o.Value("topics-to-move-json-file", "topics to reassign json file path",
		"A JSON file with the topics for --generate:\n"+
			"{\"topics\":\n\t[{\"topic\": \"foo\"},{\"topic\": \"foo1\"}],\n\"version\":1\n}")
	f.brokers = o.Value("broker-list", "brokerlist",
		"The brokers that --generate moves the topics to, such as \"0,1,2\".")
	f.controller = o.Value("bootstrap-controller", "bootstrap controller to connect to",
		"The controllers to connect to first, for --cancel and --list.").Optional()
	f.noRacks = o.Flag("disable-rack-aware", "With --generate, ignore the racks of the brokers.")
	f.throttle = o.Value("throttle", "throttle", "The replication throttle between brokers, in bytes per second. "+
		"With --additional, it changes the throttle of a running reassignment.").Long().Default("-1")
	f.dirThrottle = o.Value("replica-alter-log-dirs-throttle", "replicaAlterLogDirsThrottle",
		"The throttle for moves between a broker's log directories, in bytes per second.").Long().Default("-1")
	f.timeout = o.Value("timeout", "timeout", "How many milliseconds to wait until replicas begin to move between "+
		"log directories.").Long().Default("10000")
	f.additional = o.Flag("additional", "Start the reassignment even if others are in progress.")
	f.preserveThrottles = o.Flag("preserve-throttles", "Leave the throttles of brokers and topics as they are.")
	f.fixedReplicas = o.Flag("disallow-replication-factor-change",
		"Reject a reassignment that changes a partition's replication factor.")
	return f
}

// check returns an error if options are missing or do not go together.
func (f *reassignFlags) check() error {
	actions := []*flags.Option{f.generate, f.execute, f.verify, f.cancel, f.list}
	if flags.Given(actions...) != 1 {
		return f.Misuse("Command must include exactly one action: --generate, --execute, --verify, --cancel, --list")
	}
	action := actions[slices.IndexFunc(actions, (*flags.Option).Given)]
	switch flags.Given(f.server, f.controller) {
	case 2:
		return f.Misuse("Please don't specify both --bootstrap-server and --bootstrap-controller")
	case 0:
		return f.Misuse("Please specify either --bootstrap-server or --bootstrap-controller")
	}
	needs := map[*flags.Option][]*flags.Option{
		f.verify: {f.file}, f.generate: {f.topicsFile, f.brokers}, f.execute: {f.file}, f.cancel: {f.file},
	}[action]
	if err := f.Need(needs...); err != nil {
		return err
	}
	either := f.server
	if f.controller.Given() {
		either = f.controller
	}
	allowed := map[*flags.Option][]*flags.Option{
		f.verify:   {f.server, f.preserveThrottles},
		f.generate: {f.server, f.noRacks},
		f.execute:  {f.server, f.additional, f.throttle, f.dirThrottle, f.timeout, f.fixedReplicas},
		f.cancel:   {either, f.preserveThrottles, f.timeout},
		f.list:     {either},
	}[action]
	allowed = append(append(allowed, needs...), action, f.config)
	for _, o := range f.Order() {
		if !slices.Contains(allowed, o) {
			return f.Misuse("Option \"%s\" can't be used with action \"%s\"", o, action)
		}
	}
	return nil
}
