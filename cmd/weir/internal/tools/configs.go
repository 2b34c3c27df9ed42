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
	"weir/config"
	"weir/internal/text/lazyregexp"
	"weir/protocol"
)

// configTool is a run of kafka-configs.
type configTool struct {
	*configFlags
	Streams
	kafka *client.Client
}

func runConfigs(ctx context.Context, args []string, s Streams) int {
	f := newConfigFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(err)
	}
	const about = "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip, " +
		"client-metrics or group"
	if code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), about); done {
		return code
	}
	err := f.check()
	if err != nil {
		return s.misuse(err)
	}
	t := &configTool{f, s, nil}
	if t.kafka, err = s.connectEither(f.server, f.controller, f.config); err == nil {
		defer t.kafka.Close()
		err = t.act(ctx)
	}
	var e *client.Exception
	if errors.As(err, &e) { // all other errors are mistakes in the command line
		fmt.Fprintf(s.Err, "Error while executing config command with args '%s'\n%s\n",
			strings.Join(args, " "), client.Java(err))
		return 1
	}
	if err != nil {
		return s.misuse(err)
	}
	return 0
}

func (t *configTool) act(ctx context.Context) error {
	if t.describe.Given() {
		if t.hasEntity(userEntity, clientEntity, ipEntity) {
			return t.describeQuotas(ctx)
		}
		return t.describeResources(ctx)
	}
	if len(t.types) != len(t.names) {
		return errors.New("An entity name must be specified for every entity type")
	}
	added, err := t.added()
	if err != nil {
		return err
	}
	var removed []string
	for _, name := range t.remove.Values() {
		removed = append(removed, strings.TrimSpace(name))
	}
	switch {
	case t.hasEntity(userEntity, clientEntity):
		err = t.alterUsers(ctx, added, removed)
	case t.hasEntity(ipEntity):
		err = t.alterIPs(ctx, added, removed)
	default:
		err = t.alterResource(ctx, added, removed)
	}
	if err != nil {
		return err
	}
	if name := t.names[0]; name != "" {
		fmt.Fprintf(t.Out, "Completed updating config for %s %s.\n", singular(t.types[0]), name)
	} else {
		fmt.Fprintf(t.Out, "Completed updating default config for %s in the cluster.\n", t.types[0])
	}
	return nil
}

func singular(entity string) string { return entity[:len(entity)-1] }

var (
	settingName = lazyregexp.New(`^[$a-zA-Z0-9._-]*$`)
	brackets    = strings.NewReplacer("[", "", "]", "")
)

// added returns the settings to add.
func (t *configTool) added() (client.Properties, error) {
	added := client.Properties{}
	if t.addFile.Given() {
		var err error
		if added, err = client.Load(t.addFile.Text()); err != nil {
			return nil, err
		}
	}
	if t.add.Given() {
		pairs := splitOutside(t.add.Text(), ',')
		for len(pairs) > 1 && pairs[len(pairs)-1] == "" {
			pairs = pairs[:len(pairs)-1]
		}
		for _, pair := range pairs {
			parts := splitOutside(pair, '=')
			if len(parts) != 2 {
				return nil,
					errors.New(`Invalid entity config: all configs to be added must be in the format "key=val" ` +
						`or  "key=[val1,val2]" to group values which contain commas.`)
			}
			name := strings.TrimSpace(parts[0])
			added[name] = config.WithoutUnit(name, strings.TrimSpace(brackets.Replace(parts[1])))
		}
	}
	for _, name := range sortedKeys(added) {
		if !settingName().MatchString(name) {
			return nil, errors.New("Invalid character found for config key: " + name)
		}
	}
	return added, nil
}

// splitOutside splits text at separators that are not in brackets.
func splitOutside(text string, separator byte) []string {
	var out []string
	begin := 0
	for i := range len(text) {
		if text[i] != separator {
			continue
		}
		if next := strings.IndexAny(text[i:], "[]"); next >= 0 && text[i+next] == ']' {
			continue
		}
		out = append(out, text[begin:i])
		begin = i + 1
	}
	return append(out, text[begin:])
}

// resourceTypes maps the entity types that have settings to the resource types of the protocol.
var resourceTypes = map[string]kmsg.ConfigResourceType{
	topicEntity: client.TopicResource, brokerEntity: client.BrokerResource, loggerEntity: client.BrokerLoggerResource,
	metricsEntity: kmsg.ConfigResourceTypeClientMetrics, groupEntity: kmsg.ConfigResourceTypeGroupConfig,
}

func (t *configTool) alterResource(ctx context.Context, added client.Properties, removed []string) error {
	kind := resourceTypes[t.types[0]]
	if kind == client.BrokerLoggerResource {
		if err := t.checkLoggers(ctx, slices.Concat(removed, sortedKeys(added))); err != nil {
			return err
		}
	}
	err := t.kafka.AlterConfigs(ctx, kind, t.names[0], added, removed)
	if err != nil {
		return client.Execution(err)
	}
	return nil
}

// checkLoggers returns an error for loggers that the broker does not have.
func (t *configTool) checkLoggers(ctx context.Context, names []string) error {
	described, err := t.kafka.DescribeConfigs(ctx, client.BrokerLoggerResource, t.names[0])
	if err == nil {
		err = described[0].Err
	}
	if err != nil {
		return client.Execution(err)
	}
	known := map[string]bool{}
	for _, e := range described[0].Entries {
		known[e.Name] = true
	}
	if names = slices.DeleteFunc(names, func(n string) bool { return known[n] }); len(names) > 0 {
		return errors.New("Invalid broker logger(s): " + strings.Join(names, ","))
	}
	return nil
}

// dynamic maps each type of resource to the source that its changed settings have.
var dynamic = map[string]kmsg.ConfigSource{
	topicEntity: kmsg.ConfigSourceDynamicTopicConfig, brokerEntity: kmsg.ConfigSourceDynamicBrokerConfig,
	loggerEntity: 6, metricsEntity: 7, groupEntity: 8,
}

// sourceNames has Kafka's names of the sources that have other names in kmsg.
var sourceNames = map[kmsg.ConfigSource]string{7: "DYNAMIC_CLIENT_METRICS_CONFIG", 8: "DYNAMIC_GROUP_CONFIG"}

func (t *configTool) describeResources(ctx context.Context) error {
	entity := t.types[0]
	names := t.names
	if len(names) > 1 {
		names = names[:1]
	}
	if entity == topicEntity && len(names) > 0 {
		if err := client.CheckTopicName(names[0]); err != nil {
			return err
		}
	}
	if len(names) == 0 || !t.all.Given() {
		existing, err := t.existing(ctx, entity)
		if err != nil {
			return client.Execution(err)
		}
		if len(names) == 0 {
			names = existing
		} else if !slices.Contains(existing, names[0]) {
			fmt.Fprintf(t.Out, "The %s '%s' doesn't exist and doesn't have dynamic config.\n",
				singular(entity), names[0])
			return nil
		}
	}
	for described := range t.kafka.DescribeEach(ctx, resourceTypes[entity], names) {
		t.printConfigs(entity, described)
		if described.Err != nil {
			return client.Execution(described.Err)
		}
	}
	return nil
}

// existing returns the entities of a type that exist, in the order of Kafka's tool.
func (t *configTool) existing(ctx context.Context, entity string) ([]string, error) {
	var names []string
	switch entity {
	case topicEntity:
		topics, err := t.kafka.Topics(ctx)
		for _, topic := range topics {
			names = append(names, *topic.Topic)
		}
		client.HashOrder(names, 0)
		return names, err
	case brokerEntity, loggerEntity:
		nodes, err := t.kafka.Brokers(ctx)
		for _, n := range nodes {
			names = append(names, strconv.Itoa(int(n.ID)))
		}
		return append(names, ""), err
	case groupEntity:
		groups, err := t.kafka.ListGroups(ctx, nil, nil)
		if err != nil {
			return nil, err
		}
		for _, g := range groups {
			names = append(names, g.ID)
		}
	}
	resources, err := t.kafka.ListConfigResources(ctx, resourceTypes[entity])
	if entity == groupEntity && (client.Is(err, protocol.ClusterAuthorizationFailed) ||
		client.Is(err, protocol.UnsupportedVersion)) {
		// As in Kafka's tool, only groups with settings but without members or offsets are missing.
		return unique(append(names, t.names...)), nil
	}
	return unique(append(names, resources...)), err
}

func (t *configTool) printConfigs(entity string, d client.Described) {
	source, what := dynamic[entity], "Dynamic"
	if t.all.Given() {
		what = "All"
	}
	if d.Name == "" {
		fmt.Fprintf(t.Out, "Default configs for %s in the cluster are:\n", entity)
		if entity == brokerEntity {
			source = kmsg.ConfigSourceDynamicDefaultBrokerConfig
		}
	} else {
		fmt.Fprintf(t.Out, "%s configs for %s %s are:\n", what, singular(entity), d.Name)
	}
	slices.SortFunc(d.Entries, func(a, b client.ConfigEntry) int { return strings.Compare(a.Name, b.Name) })
	for _, e := range d.Entries {
		if !t.all.Given() && e.Source != source {
			continue
		}
		var synonyms []string
		for _, s := range e.ConfigSynonyms {
			value := "null"
			if s.Value != nil {
				value = *s.Value
			}
			synonyms = append(synonyms, otherwise(sourceNames[s.Source], s.Source.String())+":"+s.Name+"="+value)
		}
		fmt.Fprintf(t.Out, "  %s=%s sensitive=%t synonyms={%s}\n",
			e.Name, e.Text(), e.IsSensitive, strings.Join(synonyms, ", "))
	}
}
