package tools

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/client"
	"weir/controller"
)

type viaZooKeeperKey struct{}

// RunViaZooKeeper runs a command whose --zookeeper has been replaced by --bootstrap-server. It also accepts
// what Kafka's tools allowed only with that option.
func (c Command) RunViaZooKeeper(ctx context.Context, args []string, s Streams) int {
	ctx = context.WithValue(ctx, viaZooKeeperKey{}, true)
	for _, line := range withoutOldOptions(c.Name, args) {
		step, _ := Find(line[0])
		if code := step.Run(ctx, line[1:], s); code != 0 {
			return code
		}
	}
	return 0
}

// AddedCredentials returns a user and a metadata batch if the arguments of RunViaZooKeeper do nothing but set that
// user's SCRAM credentials. Kafka's tool needed no broker for that. As in Kafka, the batch has no passwords, not even
// salted ones.
func (c Command) AddedCredentials(args []string) (user string, batch []byte, err error) {
	t := &configTool{configFlags: newConfigFlags()}
	isValid := c.Name == "kafka-configs" && t.Parse(withoutOldOptions(c.Name, args)[0][1:]) == nil && t.check() == nil
	if !isValid || !t.alter.Given() || t.remove.Given() || !slices.Equal(t.types, []string{userEntity}) || len(t.names) != 1 || !t.hasName() {
		return "", nil, nil // Run reports mistakes
	}
	added, err := t.added()
	if _, mechanisms, _ := sort3(sortedKeys(added)); err != nil || len(added) == 0 || len(mechanisms) < len(added) {
		return "", nil, err
	}
	passwords, err := parsePasswords(added)
	if err != nil {
		return "", nil, err
	}
	var records []controller.Record
	for mechanism, p := range passwords {
		if p.Text == "" {
			return "", nil, fmt.Errorf("the password for %s must not be empty", mechanism)
		}
		r, err := scramRecord(int8(client.SCRAM(mechanism)), mechanism,
			map[string]string{"name": t.names[0], "password": p.Text, "iterations": strconv.Itoa(p.Iterations)})
		if err != nil {
			return "", nil, err
		}
		records = append(records, r)
	}
	return t.names[0], controller.AppendBatch(nil, 0, records), nil
}

// withoutOldOptions returns the command lines that have the effect of one for Kafka 2.
func withoutOldOptions(command string, args []string) (lines [][]string) {
	isTopics := command == "kafka-topics"
	altersTopic := isTopics && slices.Contains(args, "--alter")
	own, configs := []string{command}, []string{"kafka-configs", "--alter"}
	var added, removed []string
	hasPartitions := false
	for i := 0; i < len(args); i++ {
		name, attached, isAttached := strings.Cut(args[i], "=")
		value := func() string {
			if isAttached || i+1 == len(args) {
				return attached
			}
			i++
			return args[i]
		}
		switch {
		case name == "--authorizer" && command == "kafka-acls":
			value()
		case name == "--force" && (isTopics || command == "kafka-configs"), name == "--disable-rack-aware" && isTopics:
		case isTopics && (name == "--partition" || name == "--partitions"): // the prefix has become ambiguous
			own, hasPartitions = append(own, "--partitions", value()), true
		case altersTopic && name == "--config":
			added = append(added, strings.Replace(value(), "=", "=[", 1)+"]") // a value can have commas
		case altersTopic && name == "--delete-config":
			removed = append(removed, value())
		case altersTopic && (name == "--topic" || name == "--bootstrap-server"):
			v := value()
			own, configs = append(own, name, v), append(configs, name, v)
		default:
			own = append(own, args[i])
		}
	}
	if len(added) > 0 {
		configs = append(configs, "--add-config", strings.Join(added, ","))
	}
	if len(removed) > 0 {
		configs = append(configs, "--delete-config", strings.Join(removed, ","))
	}
	if len(added)+len(removed) > 0 {
		lines = append(lines, configs)
	}
	if len(lines) == 0 || hasPartitions {
		lines = append(lines, own)
	}
	return lines
}

// alterUserInSteps changes one config at a time. With --zookeeper, Kafka's tool accepted any mix of
// quotas and SCRAM credentials, but a request has either quotas or one credential of a user.
func (t *configTool) alterUserInSteps(ctx context.Context, added client.Properties, removed []string) error {
	names := append(sortedKeys(added), removed...)
	for i, name := range names {
		var err error
		if i < len(added) {
			err = t.alterUsers(ctx, client.Properties{name: added[name]}, nil)
		} else {
			err = t.alterUsers(ctx, nil, []string{name})
		}
		if err != nil {
			if i > 0 {
				fmt.Fprintf(t.Err, "Only %v were altered.\n", names[:i])
			}
			return err
		}
	}
	return nil
}
