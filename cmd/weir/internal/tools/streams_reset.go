package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/internal/text/lazyregexp"
	"weir/protocol"
)

// resetFlags are the options of kafka-streams-application-reset.
type resetFlags struct {
	*flags.Options
	application, server, oldConfig, config                                    *flags.Option
	input, intermediate, internal                                             *flags.Option
	toOffset, toDatetime, byDuration, toEarliest, toLatest, fromFile, shiftBy *flags.Option
	force, dryRun                                                             *flags.Option
}

func newResetFlags() *resetFlags {
	o := flags.NewOptions(false)
	f := &resetFlags{Options: o}
	f.application = o.Value("application-id", "id", "REQUIRED: The application.id of the Kafka Streams application.").
		Required()
	f.server = o.Value("bootstrap-server", "server to connect to",
		"The brokers to connect to first. (default: localhost:9092)")
	f.input = o.Value("input-topics", "list", "The topics that the application reads, separated by commas. It reads "+
		"them again from the "+
		"beginning, or from where the other options say.").SeparatedBy(",")
	f.intermediate = o.Value("intermediate-topics", "list",
		"[deprecated] Topics that the application both writes and reads. It resumes at their "+
			"end offsets.").SeparatedBy(",")
	f.internal = o.Value("internal-topics", "list",
		"The internal topics to delete. All by default; --dry-run lists them.").SeparatedBy(",")
	f.toOffset = o.Value("to-offset", "", "Reset to this offset.").Long()
	f.toDatetime = o.Value("to-datetime", "", "Reset to a time. Format: 'YYYY-MM-DDThh:mm:ss.sss'")
	f.byDuration = o.Value("by-duration", "", "Reset to a time before now. Format: 'PnDTnHnMnS'")
	f.toEarliest = o.Flag("to-earliest", "Reset to the earliest offset.")
	f.toLatest = o.Flag("to-latest", "Reset to the latest offset.")
	f.fromFile = o.Value("from-file", "", "Reset to the offsets in a CSV file.")
	f.shiftBy = o.Value("shift-by", "number-of-offsets", "Move the committed offset by 'n', which can be negative.").
		Long()
	f.oldConfig = o.Value("config-file", "file name", "The old name of --command-config.")
	f.config = o.Value("command-config", "file name", "A properties file for the admin client and the consumer.")
	f.force = o.Flag("force", "Remove members that are still in the group. First stop the application.")
	f.dryRun = o.Flag("dry-run", "Only show what would be done.")
	return f
}

// streamsReset is a run of kafka-streams-application-reset.
type streamsReset struct {
	*resetFlags
	Streams
	kafka  *client.Client
	id     string   // of the application and its group
	topics []string // all topics of the cluster
}

func runStreamsReset(ctx context.Context, args []string, s Streams) int {
	f := newResetFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	const about = "This tool resets a Kafka Streams application, so that it processes its input again from scratch.\n" +
		"It resets the offsets of the input topics and deletes the internal topics, which begin with " +
		"\"<application.id>-\".\n" +
		"Stop all instances of the application first, and delete their local state afterwards."
	if code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), about); done {
		return code
	}
	scenarios := []*flags.Option{f.toOffset, f.toDatetime, f.byDuration, f.toEarliest, f.toLatest, f.fromFile,
		f.shiftBy}
	for _, used := range scenarios {
		if err := f.Exclude(used, flags.Without(scenarios, used)...); err != nil {
			return s.misuse(err)
		}
	}
	if err := f.Exclude(f.oldConfig, f.config); err != nil {
		return s.misuse(err)
	}
	t := &streamsReset{resetFlags: f, Streams: s, id: f.application.Text()}
	code, err := t.run(ctx)
	if err != nil {
		fmt.Fprintln(s.Err, "ERROR:", client.Java(err))
		return 1
	}
	return code
}

func (t *streamsReset) run(ctx context.Context) (code int, err error) {
	config := t.config
	if t.oldConfig.Given() {
		fmt.Fprintln(t.Out, "Option --config-file has been deprecated and will be removed in a future version. Use "+
			"--command-config instead.")
		config = t.oldConfig
	}
	p, err := loadClient(config.Text())
	if err != nil {
		return 1, err
	}
	p["bootstrap.servers"] = otherwise(t.server.Text(), "localhost:9092")
	if t.kafka, err = client.New(p, client.Admin, t.Err); err != nil {
		return 1, err
	}
	defer t.kafka.Close()
	if err := t.checkMembers(ctx); err != nil {
		return 1, err
	}
	topics, err := t.kafka.Topics(ctx)
	if err != nil {
		return 1, client.Execution(err)
	}
	for _, topic := range topics {
		if !topic.IsInternal {
			t.topics = append(t.topics, *topic.Topic)
		}
	}
	client.HashOrder(t.topics, 0)
	if t.dryRun.Given() {
		fmt.Fprintln(t.Out, "----Dry run displays the actions which will be performed when running Streams Reset "+
			"Tool----")
	}
	if code, err = t.resetTopics(ctx); err != nil {
		return 1, err
	}
	return code, t.deleteInternal(ctx)
}

// checkMembers makes sure that the group has no members.
func (t *streamsReset) checkMembers(ctx context.Context) error {
	g, err := t.kafka.DescribeGroup(ctx, t.id)
	switch {
	case client.Is(err, protocol.GroupIDNotFound):
		return nil
	case err != nil:
		return client.Execution(err)
	case len(g.Members) == 0:
		return nil
	case t.force.Given():
		fmt.Fprintln(t.Out, "Force deleting all active members in the group:", t.id)
		if err := t.kafka.RemoveMembers(ctx, t.id, g.Members); err != nil {
			return client.Execution(err)
		}
		return nil
	}
	var members []string
	for _, m := range g.Members {
		members = append(members, m.String())
	}
	return &client.Exception{Class: "java.lang.IllegalStateException",
		Message: "Consumer group '" + t.id + "' is still active and has following members: [" +
			strings.Join(members, ", ") + "]. Make sure to stop all running application instances before running the " +
			"reset tool. " +
			"You can use option '--force' to remove active members from the group."}
}

// found returns the topics of an option that exist, and reports whether all do.
func (t *streamsReset) found(f *flags.Option, kind, label string) (have []string, all bool) {
	missing := slices.DeleteFunc(slices.Clone(f.Values()), func(n string) bool { return slices.Contains(t.topics, n) })
	if len(missing) > 0 {
		fmt.Fprintf(t.Out, "Following %s topics are not found, skipping them\n", kind)
	}
	for _, name := range missing {
		fmt.Fprintln(t.Out, label+name)
	}
	have = slices.DeleteFunc(slices.Clone(f.Values()), func(n string) bool { return !slices.Contains(t.topics, n) })
	return have, len(missing) == 0
}

// resetTopics commits new offsets for the input and intermediate topics.
func (t *streamsReset) resetTopics(ctx context.Context) (code int, err error) {
	if t.intermediate.Given() {
		fmt.Fprintln(t.Out, "WARN: `--intermediate-topics` is deprecated and will be removed in a future release")
	}
	if flags.Given(t.input, t.intermediate) == 0 {
		fmt.Fprintln(t.Out, "No input or intermediate topics specified. Skipping seek.")
		return 0, nil
	}
	if t.input.Given() {
		fmt.Fprintf(t.Out, "Reset-offsets for input topics [%s]\n", strings.Join(t.input.Values(), ", "))
	}
	if t.intermediate.Given() {
		fmt.Fprintf(t.Out, "Seek-to-end for intermediate topics [%s]\n", strings.Join(t.intermediate.Values(), ", "))
	}
	input, allInput := t.found(t.input, "input", "Topic: ")
	middle, allMiddle := t.found(t.intermediate, "intermediate", "Topic:")
	if !allInput || !allMiddle {
		code = 1
	}
	if len(input)+len(middle) == 0 {
		return code, nil
	}
	inputs, err := t.partitionsOf(ctx, input)
	if err != nil {
		return 1, err
	}
	middles, err := t.partitionsOf(ctx,
		slices.DeleteFunc(middle, func(n string) bool { return slices.Contains(input, n) }))
	if err != nil {
		return 1, err
	}
	offsets := newOffsets{}
	if len(inputs) > 0 {
		fmt.Fprintf(t.Out, "Following input topics offsets will be reset to (for consumer group %s)\n", t.id)
		if offsets, err = t.inputOffsets(ctx, inputs); err != nil {
			return 1, err
		}
		for _, p := range inputs {
			fmt.Fprintf(t.Out, "Topic: %s Partition: %d Offset: %d\n", p.Topic, p.Partition, offsets[p])
		}
	}
	if len(middles) > 0 {
		fmt.Fprintf(t.Out, "Following intermediate topics offsets will be reset to end (for consumer group %s)\n", t.id)
		for _, p := range middles {
			fmt.Fprintln(t.Out, "Topic:", p.Topic)
		}
		if err := t.seek(ctx, offsets, middles, -1); err != nil {
			return 1, err
		}
	}
	if !t.dryRun.Given() {
		if err := t.kafka.Commit(ctx, t.id, offsets); err != nil {
			return 1, err
		}
	}
	fmt.Fprintln(t.Out, "Done.")
	return code, nil
}

func (t *streamsReset) partitionsOf(ctx context.Context, topics []string) ([]client.TopicPartition, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	described, err := t.kafka.DescribeTopics(ctx, unique(topics), 2000)
	var all []client.TopicPartition
	for _, topic := range described {
		for _, p := range topic.Partitions {
			all = append(all, client.TopicPartition{Topic: topic.Name, Partition: p.Partition})
		}
	}
	client.HashOrderFunc(all, 0, client.TopicPartition.HashCode)
	return all, err
}

var internalTopics = lazyregexp.New(`^.*(-changelog|-repartition|-subscription-registration-topic|` +
	`-subscription-response-topic|` +
	`.-KTABLE-FK-JOIN-SUBSCRIPTION-(REGISTRATION|RESPONSE)-\d+-topic)$`)

// deleteInternal deletes the internal topics of the application.
func (t *streamsReset) deleteInternal(ctx context.Context) error {
	inferred := slices.DeleteFunc(slices.Clone(t.topics), func(name string) bool {
		return slices.Contains(t.input.Values(), name) || slices.Contains(t.intermediate.Values(), name) ||
			!strings.HasPrefix(name, t.id+"-") || !internalTopics().MatchString(name)
	})
	names, how := inferred, "inferred"
	if t.internal.Given() {
		names = t.internal.Values()
		how = "specified"
		for _, name := range names {
			if !slices.Contains(inferred, name) {
				return &client.Exception{Class: "java.lang.IllegalArgumentException",
					Message: "Invalid topic specified in the --internal-topics option. " +
						"Ensure that the topics specified are all internal topics. " +
						"Do a dry run without the --internal-topics option to see the list of all internal topics " +
						"that can be deleted."}
			}
		}
	}
	fmt.Fprintf(t.Out, "Deleting %s internal topics [%s]\n", how, strings.Join(names, ", "))
	if !t.dryRun.Given() && len(names) > 0 {
		failed, err := t.kafka.DeleteTopics(ctx, unique(names))
		for _, name := range sortedKeys(failed) {
			fmt.Fprintf(t.Err, "ERROR: deleting topic %s: %s\n", name, client.Java(failed[name]))
			err = errors.New("java.lang.RuntimeException: Encountered an error deleting one or more topics")
		}
		if err != nil {
			return err
		}
	}
	fmt.Fprintln(t.Out, "Done.")
	return nil
}
