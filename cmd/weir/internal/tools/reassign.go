package tools

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"weir/client"
	"weir/protocol"
)

// reassignTool is a run of kafka-reassign-partitions.
type reassignTool struct {
	*reassignFlags
	Streams
	kafka *client.Client
}

func runReassign(ctx context.Context, args []string, s Streams) int {
	f := newReassignFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(err)
	}
	code, done := s.begin(f.Options, f.Named("help"), f.Named("version"),
		"This tool helps to move topic partitions between replicas.")
	if done {
		return code
	}
	if err := f.check(); err != nil {
		return s.misuse(err)
	}
	t := &reassignTool{reassignFlags: f, Streams: s}
	var terse terseError
	err := t.run(ctx)
	switch {
	case err == nil:
		return 0
	case errors.As(err, &terse):
		fmt.Fprintln(s.Out, terse)
	default:
		fmt.Fprintln(s.Out, "Error:", err)
	}
	return 1
}

// terseError is an error that is printed without a prefix.
type terseError string

func (e terseError) Error() string { return string(e) }

func (t *reassignTool) run(ctx context.Context) (err error) {
	if t.kafka, err = t.connectEither(t.server, t.controller, t.config); err != nil {
		return err
	}
	defer t.kafka.Close()
	switch {
	case t.list.Given():
		return t.listAll(ctx)
	case t.generate.Given():
		return t.propose(ctx)
	}
	plan, err := readMoves(t.file.Text())
	if err != nil {
		return err
	}
	switch {
	case t.verify.Given():
		return t.verifyPlan(ctx, plan)
	case t.cancel.Given():
		return t.cancelPlan(ctx, plan)
	}
	t.timeout.Int64()
	if err := t.ValueError(); err != nil {
		return err
	}
	return t.executePlan(ctx, plan)
}

func (t *reassignTool) listAll(ctx context.Context) error {
	all, err := t.kafka.ListReassignments(ctx)
	if err != nil {
		return client.Execution(err)
	}
	if len(all) == 0 {
		fmt.Fprintln(t.Out, "No partition reassignments found.")
		return nil
	}
	fmt.Fprintln(t.Out, "Current partition reassignments:")
	for _, p := range client.SortedPartitions(all) {
		r := all[p]
		fmt.Fprintf(t.Out, "%s: replicas: %s.", p, joinIDs(r.Replicas, ","))
		if len(r.Adding) > 0 {
			fmt.Fprintf(t.Out, " adding: %s.", joinIDs(r.Adding, ","))
		}
		if len(r.Removing) > 0 {
			fmt.Fprintf(t.Out, " removing: %s.", joinIDs(r.Removing, ","))
		}
		fmt.Fprintln(t.Out)
	}
	return nil
}

// replicasOf returns the replicas of all partitions of topics.
func (t *reassignTool) replicasOf(ctx context.Context, topics []string) (map[client.TopicPartition][]int32, error) {
	all := map[client.TopicPartition][]int32{}
	for _, name := range unique(topics) {
		described, err := t.kafka.DescribeTopics(ctx, []string{name}, 2000)
		if client.Is(err, protocol.UnknownTopicOrPartition) {
			return nil, unknownPartition("Topic " + name + " not found.")
		}
		if err != nil {
			return nil, client.Execution(err)
		}
		for _, topic := range described {
			for _, p := range topic.Partitions {
				all[client.TopicPartition{Topic: name, Partition: p.Partition}] = p.Replicas
			}
		}
	}
	return all, nil
}

func unknownPartition(message string) error {
	return client.Execution(client.Failure(int16(protocol.UnknownTopicOrPartition), &message))
}

func topicsOf(partitions []client.TopicPartition) []string {
	var names []string
	for _, p := range partitions {
		names = append(names, p.Topic)
	}
	return unique(names)
}

// logDirs returns the log directories of the replicas of partitions.
func (t *reassignTool) logDirs(
	ctx context.Context, partitions map[client.TopicPartition][]int32,
) (map[client.Replica]client.LogDirs, error) {
	nodes, err := t.kafka.Brokers(ctx)
	if err != nil {
		return nil, client.Execution(err)
	}
	var replicas []client.Replica
	for p, ids := range partitions {
		for _, id := range ids {
			if slices.ContainsFunc(nodes, func(n client.Node) bool { return n.ID == id }) {
				replicas = append(replicas, client.Replica{TopicPartition: p, Broker: id})
			}
		}
	}
	dirs, err := t.kafka.ReplicaLogDirs(ctx, replicas)
	if err != nil {
		return nil, client.Execution(err)
	}
	return dirs, nil
}

const (
	runsAlready = "Cannot execute because there is an existing partition assignment.  Use --additional to " +
		"override this and create a new partition " +
		"assignment in addition to the existing one. The --additional flag can also be used to change the throttle " +
		"by resubmitting the current reassignment."
	mustVerify = "Warning: You must run --verify periodically, until the reassignment completes, to ensure the " +
		"throttle is removed."
)

func (t *reassignTool) executePlan(ctx context.Context, plan moves) error {
	if err := plan.check(); err != nil {
		return err
	}
	running, err := t.kafka.ListReassignments(ctx)
	if err != nil {
		return client.Execution(err)
	}
	if len(running) > 0 && !t.additional.Given() {
		return terseError(runsAlready)
	}
	wanted := plan.partitions()
	current, err := t.current(ctx, plan)
	if err != nil {
		return err
	}
	dirs, err := t.logDirs(ctx, current)
	if err != nil {
		return err
	}
	fmt.Fprintf(t.Out, "Current partition replica assignment\n\n%s\n\n"+
		"Save this to use as the --reassignment-json-file option during rollback\n", assignmentJSON(current, dirs))
	if err := t.limit(ctx, running, wanted, current, plan); err != nil {
		return err
	}
	failed, err := t.kafka.Reassign(ctx, wanted, t.fixedReplicas.Given())
	if err != nil {
		return client.Execution(err)
	}
	if len(failed) > 0 {
		return terseError("Error reassigning partition(s):\n" + reasons(failed))
	}
	fmt.Fprintf(t.Out, "Successfully started partition reassignment%s for %s\n", plural(len(wanted)), names(wanted))
	return t.moveDirs(ctx, plan.dirs())
}

// current returns the replicas of the partitions in a plan, which must exist as well as the new
// brokers.
func (t *reassignTool) current(ctx context.Context, plan moves) (map[client.TopicPartition][]int32, error) {
	nodes, err := t.kafka.Brokers(ctx)
	if err != nil {
		return nil, client.Execution(err)
	}
	var ids []int32
	for _, move := range plan {
		ids = append(ids, move.replicas...)
	}
	slices.Sort(ids)
	for _, id := range ids {
		if !slices.ContainsFunc(nodes, func(n client.Node) bool { return n.ID == id }) {
			return nil, fmt.Errorf("Unknown broker id %d", id)
		}
	}
	wanted := client.SortedPartitions(plan.partitions())
	all, err := t.replicasOf(ctx, topicsOf(wanted))
	if err != nil {
		return nil, err
	}
	out := map[client.TopicPartition][]int32{}
	var missing []string
	for _, partition := range wanted {
		if replicas, ok := all[partition]; ok {
			out[partition] = replicas
		} else {
			missing = append(missing, partition.String())
		}
	}
	if len(missing) > 0 {
		return nil, unknownPartition("Unable to find partition: " + strings.Join(missing, ", "))
	}
	return out, nil
}

func plural(n int) string {
	if n == 1 {
		return ""
	}
	return "s"
}

func names[V any](m map[client.TopicPartition]V) string {
	var all []string
	for _, p := range client.SortedPartitions(m) {
		all = append(all, p.String())
	}
	return strings.Join(all, ",")
}

func reasons(failed map[client.TopicPartition]error) string {
	var all []string
	for _, p := range client.SortedPartitions(failed) {
		all = append(all, p.String()+": "+failed[p].Error())
	}
	return strings.Join(all, "\n")
}

// moveDirs moves replicas to log directories. Brokers that do not have a replica yet are asked
// again until --timeout has passed.
func (t *reassignTool) moveDirs(ctx context.Context, pending map[client.Replica]string) error {
	for end := time.Now().Add(time.Duration(t.timeout.Int64()) * time.Millisecond); len(pending) > 0; {
		accepted, err := t.kafka.MoveReplicas(ctx, pending)
		if err != nil {
			return err
		}
		for _, r := range accepted {
			fmt.Fprintf(t.Out, "Successfully started moving log directory to %s for replica %s with broker %d \n",
				pending[r], r.TopicPartition, r.Broker)
			delete(pending, r)
		}
		if len(pending) == 0 {
			break
		}
		if time.Now().After(end) {
			return terseError(fmt.Sprintf("Timed out before log directory move%s could be started for: %s",
				plural(len(pending)), replicaNames(pending)))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
	return nil
}

func sortedReplicas[V any](m map[client.Replica]V) []client.Replica {
	all := make([]client.Replica, 0, len(m))
	for r := range m {
		all = append(all, r)
	}
	slices.SortFunc(all, client.CompareReplicas)
	return all
}

func replicaNames[V any](m map[client.Replica]V) string {
	var all []string
	for _, r := range sortedReplicas(m) {
		all = append(all, r.String())
	}
	return strings.Join(all, ",")
}
