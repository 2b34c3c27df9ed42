package tools

import (
	"errors"
	"strings"

	"weir/cmd/weir/internal/tools/flags"
	"weir/config"
)

// topicFlags are the options of kafka-topics.
type topicFlags struct {
	*flags.Options
	help, version, server, config                                  *flags.Option
	list, create, delete, alter, describe                          *flags.Option
	topic, topicID, settings, deleteConfig                         *flags.Option
	partitions, replication, assignment, limit                     *flags.Option
	underReplicated, unavailable, underMinISR, atMinISR, overrides *flags.Option
	ifExists, ifNotExists, excludeInternal                         *flags.Option
}

const useConfigs = " (To alter topic configurations, the kafka-configs tool can be used.)"

func newTopicFlags() *topicFlags {
	o := flags.NewBareOptions(false)
	f := &topicFlags{Options: o}
	f.help = o.Flag("help", "Print this help.").ForHelp()
	f.version = o.Flag("version", "Print the version of Kafka.").ForHelp()
	f.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	f.config = o.Value("command-config", "command config property file", "A properties file for the admin client.")
	f.list = o.Flag("list", "List the topics.")
	f.create = o.Flag("create", "Create a topic.")
	f.delete = o.Flag("delete", "Delete topics.")
	f.alter = o.Flag("alter", "Add partitions to topics."+useConfigs)
	f.describe = o.Flag("describe", "Show the partitions and configs of topics.")
	f.topic = o.Value("topic", "topic", "The topic. All actions but --create accept a regular expression.")
	f.topicID = o.Value("topic-id", "topic-id", "The id of the topic to describe.")
	f.settings = o.Value("config", "name=value", "A config of the new topic, with --create only:\n"+settingNames()+
		"\n"+useConfigs)
	f.deleteConfig = o.Value("delete-config", "name", "No longer supported since Kafka 4.0.")
	f.partitions = o.Value("partitions", "# of partitions", "How many partitions the topic gets. New topics have the "+
		"cluster's default without it. (WARNING: with more partitions, keys move to other partitions.)").Integer()
	f.replication = o.Value("replication-factor", "replication factor",
		"The replication factor of the new topic. The default is the cluster's.").Integer()
	f.assignment = o.Value("replica-assignment", "broker_id_for_part1_replica1 : broker_id_for_part1_replica2 , "+
		"broker_id_for_part2_replica1 : broker_id_for_part2_replica2 , ...", "The brokers of each partition.")
	f.underReplicated = o.Flag("under-replicated-partitions",
		"With --describe, show only under-replicated partitions.")
	f.unavailable = o.Flag("unavailable-partitions", "With --describe, show only partitions without a leader.")
	f.underMinISR = o.Flag("under-min-isr-partitions",
		"With --describe, show only partitions with fewer in-sync replicas than min.insync.replicas.")
	f.atMinISR = o.Flag("at-min-isr-partitions",
		"With --describe, show only partitions with exactly min.insync.replicas in-sync replicas.")
	f.overrides = o.Flag("topics-with-overrides", "With --describe, show only topics with overridden configs.")
	f.ifExists = o.Flag("if-exists", "With --alter, --delete and --describe, do nothing if the topic does not exist.")
	f.ifNotExists = o.Flag("if-not-exists", "With --create, succeed if the topic exists already.")
	f.excludeInternal = o.Flag("exclude-internal", "With --list and --describe, leave out internal topics.")
	f.limit = o.Value("partition-size-limit-per-response", "maximum number of partitions per response",
		"The number of partitions that one DescribeTopicPartitions response may have.").Integer()
	return f
}

// settingNames lists the settings that a topic can have, one a line.
func settingNames() string {
	var b strings.Builder
	for i, s := range config.Settings(config.TopicScope) {
		if strings.HasPrefix(s.Name, "internal.") {
			continue
		}
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString("\t" + s.Name)
	}
	return b.String()
}

// check returns an error if options are missing or do not go together.
func (f *topicFlags) check() error {
	if flags.Given(f.create, f.list, f.alter, f.describe, f.delete) != 1 {
		return f.Misuse("Command must include exactly one action: --list, --describe, --create, --alter or --delete")
	}
	if !f.server.Given() {
		return errors.New("--bootstrap-server must be specified")
	}
	if f.describe.Given() && f.ifExists.Given() && flags.Given(f.topic, f.topicID) == 0 {
		return f.Misuse("--topic or --topic-id is required to describe a topic")
	}
	if !f.list.Given() && !f.describe.Given() {
		if err := f.Need(f.topic); err != nil {
			return err
		}
	}
	if f.alter.Given() {
		if f.settings.Given() {
			return f.Misuse("Option combination \"[%s, %s]\" can't be used with option \"%s\"%s",
				f.server, f.settings, f.alter, useConfigs)
		}
		if err := f.Need(f.partitions); err != nil {
			return err
		}
	}
	return f.checkPairs()
}

func (f *topicFlags) checkPairs() error {
	reports := []*flags.Option{f.underReplicated, f.underMinISR, f.atMinISR, f.unavailable}
	type rule struct {
		used    *flags.Option
		actions []*flags.Option // the actions that it goes with
		not     []*flags.Option
	}
	rules := []rule{
		{f.settings, []*flags.Option{f.alter, f.create}, nil},
		{f.partitions, []*flags.Option{f.alter, f.create}, nil},
		{f.replication, []*flags.Option{f.create}, nil},
		{f.assignment, []*flags.Option{f.alter, f.create}, nil},
	}
	if f.create.Given() {
		rules = append(rules, rule{f.assignment, []*flags.Option{f.create},
			[]*flags.Option{f.partitions, f.replication}})
	}
	for _, r := range reports {
		rules = append(rules, rule{r, []*flags.Option{f.describe}, []*flags.Option{f.overrides}})
	}
	rules = append(rules,
		rule{f.overrides, []*flags.Option{f.describe}, reports},
		rule{f.ifExists, []*flags.Option{f.alter, f.delete, f.describe}, nil},
		rule{f.ifNotExists, []*flags.Option{f.create}, nil},
		rule{f.excludeInternal, []*flags.Option{f.list, f.describe}, nil})
	for _, r := range rules {
		others := r.not
		for _, action := range []*flags.Option{f.alter, f.create, f.describe, f.list, f.delete} {
			if flags.Given(action) > 0 && !contains(r.actions, action) {
				others = append(others, action)
			}
		}
		if err := f.Exclude(r.used, others...); err != nil {
			return err
		}
	}
	return nil
}

func contains(all []*flags.Option, f *flags.Option) bool {
	for _, o := range all {
		if o == f {
			return true
		}
	}
	return false
}
