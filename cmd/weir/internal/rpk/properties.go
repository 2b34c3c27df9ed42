package rpk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/container"
	"weir/config"
)

// brokerConfigs maps Redpanda's cluster properties to Kafka's configs with the same meaning.
var brokerConfigs = map[string]string{
	"auto_create_topics_enabled": config.AutoCreate,
	"default_topic_partitions":   "num.partitions",
	"default_topic_replications": "default.replication.factor",
	"delete_retention_ms":        "log.retention.ms",
	"kafka_batch_max_bytes":      "message.max.bytes",
	"log_cleanup_policy":         "log.cleanup.policy",
	"log_message_timestamp_type": "log.message.timestamp.type",
	"log_retention_ms":           "log.retention.ms",
	"log_segment_ms":             "log.roll.ms",
	"log_segment_size":           "log.segment.bytes",
	"retention_bytes":            "log.retention.bytes",
}

func (c *cli) getProperty() *cobra.Command {
	cmd := &cobra.Command{Use: "get PROPERTY", Short: "Print a cluster property", Args: cobra.ExactArgs(1)}
	cmd.RunE = c.connected(func(ctx context.Context, s *session, args []string) error {
		key, ok := brokerConfigs[args[0]]
		if !ok {
			return fmt.Errorf("cannot get %s: Weir has no equivalent of this property", args[0])
		}
		value, err := s.effectiveConfig(ctx, key)
		if err == nil {
			fmt.Fprintln(c.Out, value)
		}
		return err
	})
	return cmd
}

func (c *cli) setProperties() *cobra.Command {
	cmd := &cobra.Command{Use: "set PROPERTY VALUE", Short: "Set a cluster property", Args: cobra.MinimumNArgs(1)}
	cmd.Flags().Bool("no-confirm", false, "has no effect")
	cmd.RunE = c.connected(func(ctx context.Context, s *session, args []string) error {
		if len(args) == 2 && !strings.Contains(args[0], "=") {
			args = []string{args[0] + "=" + args[1]}
		}
		for _, pair := range args {
			property, value, err := cutPair(pair)
			if err != nil {
				return err
			}
			if container.RedpandaRequiresSecurity(property, value) {
				return fmt.Errorf("cannot set %s, because Weir cannot enforce it: secure the broker with the variables "+
					"of Kafka's images", property)
			}
			key, ok := brokerConfigs[property]
			if !ok {
				c.warnIgnored(property)
				continue
			}
			switch err := s.setBrokerConfig(ctx, key, c.kafkaValue(key, value)); {
			case err == nil:
				fmt.Fprintln(c.Out, "Successfully updated configuration.")
			case errors.Is(err, errStatic) && key != "default.replication.factor": // missing replicas could lose records
				fmt.Fprintf(c.Err, "rpk: %s is ignored: %v\n", property, err)
			default:
				return fmt.Errorf("cannot set %s: %w", property, err)
			}
		}
		return nil
	})
	return cmd
}

// coarserConfigs apply in place of an unset duration. Each unit is factor times larger.
var coarserConfigs = map[string]struct {
	key    string
	factor int64
}{
	"log.retention.ms":      {"log.retention.minutes", 60_000},
	"log.retention.minutes": {"log.retention.hours", 60},
	"log.roll.ms":           {"log.roll.hours", 3_600_000},
}

// effectiveConfig is brokerConfig, but resolves unset durations, because null means no limit in Redpanda.
func (s *session) effectiveConfig(ctx context.Context, key string) (string, error) {
	value, err := s.brokerConfig(ctx, key)
	coarser, ok := coarserConfigs[key]
	if !ok || value != "null" {
		return value, err
	}
	if value, err = s.effectiveConfig(ctx, coarser.key); err != nil {
		return "", err
	}
	n, err := strconv.ParseInt(value, 10, 64)
	return strconv.FormatInt(max(n*coarser.factor, -1), 10), err
}

// brokerConfig returns a config of the seed broker. Its id is unknown, and it describes no other broker.
func (s *session) brokerConfig(ctx context.Context, key string) (string, error) {
	m, err := s.metadata(ctx)
	if err != nil {
		return "", err
	}
	req := kmsg.NewPtrDescribeConfigsRequest()
	for _, b := range m.Brokers {
		req.Resources = append(req.Resources, kmsg.DescribeConfigsRequestResource{
			ResourceType: client.BrokerResource, ResourceName: strconv.Itoa(int(b.NodeID)), ConfigNames: []string{key}})
	}
	resp, err := req.RequestWith(ctx, s.seed)
	if err != nil {
		return "", err
	}
	for _, r := range resp.Resources {
		if len(r.Configs) > 0 {
			return *cmp.Or(r.Configs[0].Value, new("null")), nil
		}
		err = cmp.Or(err, client.Failure(r.ErrorCode, r.ErrorMessage))
	}
	return "", cmp.Or(err, errors.New("the broker does not report "+key))
}

var errStatic = errors.New("cannot change while the broker runs")

// setBrokerConfig sets a config for all brokers, or resets it if the value is empty. One that requires a
// restart must already have the value.
func (s *session) setBrokerConfig(ctx context.Context, key, value string) error {
	if key == config.AutoCreate {
		return s.setAutoCreate(ctx, value)
	}
	if row := config.Lookup(config.BrokerScope, key); row.Update != config.ClusterWide {
		if value = cmp.Or(value, row.Default); row.Check(value) != "" {
			return errors.New("the value must be " + row.Allowed())
		}
		current, err := s.brokerConfig(ctx, key)
		if err != nil || strings.EqualFold(current, value) {
			return err
		}
		return fmt.Errorf("%s is %s and %w: start the broker with KAFKA_%s=%s, and without a --set for this property",
			key, current, errStatic, strings.ToUpper(strings.ReplaceAll(key, ".", "_")), value)
	}
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value}
	if value == "" {
		change.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: client.BrokerResource,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}}}
	resp, err := req.RequestWith(ctx, s.seed)
	if err != nil {
		return err
	}
	for _, r := range resp.Resources {
		err = cmp.Or(err, client.Failure(r.ErrorCode, r.ErrorMessage))
	}
	return err
}

// setAutoCreate waits until the seed broker has the value, because Kafka and earlier releases of Weir store
// the override without acting on it.
func (s *session) setAutoCreate(ctx context.Context, value string) error {
	err := s.setBrokerConfig(ctx, config.AutoCreateOverride, value)
	if err != nil || value == "" {
		return err
	}
	retry(ctx, attemptTimeout, func() bool {
		var current string
		if current, err = s.brokerConfig(ctx, config.AutoCreate); err == nil && !strings.EqualFold(current, value) {
			err = fmt.Errorf("the broker still has %s=%s: upgrade it, or start it with KAFKA_AUTO_CREATE_TOPICS_ENABLE=%s",
				config.AutoCreate, current, value)
			return true
		}
		return false
	})
	return err
}
