package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

const aboutClientMetrics = "This tool helps to manipulate and describe client metrics configurations."

// metricsFlags are the options of kafka-client-metrics.
type metricsFlags struct {
	*flags.Options
	cluster                       connection
	alter, delete, describe, list *flags.Option
	name, generate                *flags.Option
	interval, match, metrics      *flags.Option
}

func newMetricsFlags() *metricsFlags {
	o := flags.NewOptions(false)
	f := &metricsFlags{Options: o}
	f.cluster.server = o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.")
	f.cluster.config = o.Value("command-config", "command config property file",
		"A properties file for the admin client.")
	f.alter = o.Flag("alter", "Create or change a subscription to the metrics of clients.")
	f.delete = o.Flag("delete", "Delete a subscription.")
	f.describe = o.Flag("describe", "Show the configs of subscriptions.")
	f.list = o.Flag("list", "List the subscriptions.")
	f.name = o.Value("name", "name", "The name of the subscription.")
	f.generate = o.Flag("generate-name", "Use a new UUID as the name.")
	f.interval = o.Value("interval", "push interval",
		"How often clients push metrics, in milliseconds. An empty value resets it.")
	f.match = o.Value("match", "k1=v1,k2=v2", "The clients that push metrics. Each name has a regular expression for "+
		"its value. The names are "+
		"client_id, client_instance_id, client_software_name, client_software_version, client_source_address and "+
		"client_source_port.")
	f.metrics = o.Value("metrics", "m1,m2", "The metrics to push, by the prefixes of their names.")
	return f
}

// check returns an error if options are missing or do not go together.
func (f *metricsFlags) check() error {
	if flags.Given(f.alter, f.delete, f.describe, f.list) != 1 {
		return f.Misuse("Command must include exactly one action: --alter, --delete, --describe or --list.")
	}
	if !f.cluster.server.Given() {
		return errors.New("--bootstrap-server must be specified.")
	}
	values := []*flags.Option{f.generate, f.interval, f.match, f.metrics}
	err := first(f.Exclude(f.delete, values...), f.Exclude(f.describe, values...),
		f.Exclude(f.list, append(values, f.name)...))
	switch {
	case err != nil:
		return err
	case f.alter.Given() && f.name.Given() == f.generate.Given():
		return errors.New("One of --name or --generate-name must be specified with --alter.")
	case f.delete.Given() && !f.name.Given():
		return errors.New("A client metrics resource name must be specified with --delete.")
	}
	if _, err := strconv.ParseInt(f.interval.Text(), 10, 32); err != nil && f.alter.Given() && f.interval.Text() != "" {
		return errors.New("Invalid interval value. Enter an integer, or leave empty to reset.")
	}
	return nil
}

func runClientMetrics(ctx context.Context, args []string, s Streams) int {
	f := newMetricsFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	if code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), aboutClientMetrics); done {
		return code
	}
	if err := f.check(); err != nil {
		return s.misuse(err)
	}
	c, err := s.connect(f.cluster)
	if err != nil {
		return s.misuse(err)
	}
	defer c.Close()
	t := &metricsTool{s, c, f}
	switch {
	case f.alter.Given():
		err = t.change(ctx)
	case f.describe.Given():
		err = t.show(ctx)
	case f.delete.Given():
		err = t.remove(ctx)
	default:
		var names []string
		if names, err = t.existing(ctx); err == nil {
			t.printLine(strings.Join(names, "\n"))
		}
	}
	if err != nil {
		t.printLine("Error while executing client metrics command : " + err.Error())
		return 1
	}
	return 0
}

// metricsTool is a run of kafka-client-metrics.
type metricsTool struct {
	Streams
	kafka *client.Client
	*metricsFlags
}

const metricsResource = kmsg.ConfigResourceTypeClientMetrics

func (t *metricsTool) existing(ctx context.Context) ([]string, error) {
	return t.kafka.ListConfigResources(ctx, metricsResource)
}

func (t *metricsTool) change(ctx context.Context) error {
	name := t.name.Text()
	if t.generate.Given() {
		name = randomID().String()
	}
	set := client.Properties{}
	removed := []string(nil)
	for key, o := range map[string]*flags.Option{"interval.ms": t.interval, "match": t.match, "metrics": t.metrics} {
		if o.Given() && o.Text() == "" {
			removed = append(removed, key)
		} else if o.Given() {
			set[key] = o.Text()
		}
	}
	if err := t.kafka.AlterConfigs(ctx, metricsResource, name, set, removed); err != nil {
		return err
	}
	t.printLine("Altered client metrics config for " + name + ".")
	return nil
}

func (t *metricsTool) remove(ctx context.Context) error {
	name := t.name.Text()
	described, err := t.settings(ctx, name)
	if err != nil {
		return err
	}
	var removed []string
	for _, e := range described {
		removed = append(removed, e.Name)
	}
	if err := t.kafka.AlterConfigs(ctx, metricsResource, name, nil, removed); err != nil {
		return err
	}
	t.printLine("Deleted client metrics config for " + name + ".")
	return nil
}

func (t *metricsTool) settings(ctx context.Context, name string) ([]client.ConfigEntry, error) {
	described, err := t.kafka.DescribeConfigs(ctx, metricsResource, name)
	if err != nil {
		return nil, err
	}
	return described[0].Entries, described[0].Err
}

func (t *metricsTool) show(ctx context.Context) error {
	names, err := t.existing(ctx)
	if err != nil {
		return err
	}
	if name := t.name.Text(); t.name.Given() {
		if !slices.Contains(names, name) {
			t.printLine("The client metric resource " + name + " doesn't exist and doesn't have dynamic config.")
			return nil
		}
		names = []string{name}
	}
	for _, name := range names {
		t.printLine("Client metrics configs for " + name + " are:")
		entries, err := t.settings(ctx, name)
		if err != nil {
			return err
		}
		for _, e := range entries {
			fmt.Fprintf(t.Out, "  %s=%s\n", e.Name, e.Text())
		}
	}
	return nil
}
