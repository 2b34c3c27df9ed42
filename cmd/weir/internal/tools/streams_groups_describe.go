package tools

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
)

func (t *streamsGroups) describeGroups(ctx context.Context) error {
	ids, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	var missing error
	for _, id := range ids {
		g, err := t.kafka.DescribeStreamsGroup(ctx, id, t.topology.Given())
		if err != nil {
			return client.Execution(err)
		}
		switch {
		case t.topology.Given():
			if !t.printTopology(g) {
				missing = errNoTopology
			}
		case t.members.Given():
			t.printStreamsMembers(g)
		case t.state.Given():
			t.printStreamsState(g)
		default:
			if err := t.printLags(ctx, g); err != nil {
				return err
			}
		}
	}
	return missing
}

func (t *streamsGroups) noteEmpty(g *client.StreamsGroup) {
	if g.State == "Empty" {
		t.actionFailed("Streams group '" + g.Group + "' has no active members.")
	}
}

func (t *streamsGroups) printStreamsState(g *client.StreamsGroup) {
	t.noteEmpty(g)
	coordinator := fmt.Sprintf("%s:%d (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.ID)
	assignor := ""
	if g.AssignorName != nil {
		assignor = *g.AssignorName
	}
	group := max(15, length(g.Group))
	wide := max(25, length(coordinator))
	name := max(15, length(assignor))
	line := func(id, coordinator, assignor, state, epoch, target, members string) {
		fmt.Fprintf(t.Out, "%-*s %-*s %-*s %-25s ", group, id, wide, coordinator, name, assignor, state)
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-15s %-25s ", epoch, target)
		}
		fmt.Fprintln(t.Out, members)
	}
	line("GROUP", "COORDINATOR (ID)", "ASSIGNOR", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH", "#MEMBERS")
	line(g.Group, coordinator, assignor, g.State, strconv.Itoa(int(g.Epoch)), strconv.Itoa(int(g.AssignmentEpoch)),
		strconv.Itoa(len(g.Members)))
}

func (t *streamsGroups) printStreamsMembers(g *client.StreamsGroup) {
	if len(g.Members) == 0 {
		return
	}
	group := max(15, length(g.Group))
	member := 15
	process := 15
	name := 15
	for i := range g.Members {
		m := &g.Members[i]
		member, process, name = max(member, length(m.MemberID)), max(process, length(m.ProcessID)),
			max(name, length(m.ClientID))
	}
	line := func(cells ...string) {
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-*s %-25s %-15s%-*s %-15s %-15s %-*s %-*s %s\n",
				group, cells[0], cells[5], cells[6], member, cells[1], cells[7], cells[8],
				process, cells[2], name, cells[3], cells[4])
		} else {
			fmt.Fprintf(t.Out, "%-*s %-*s %-*s %-*s %s\n", group, cells[0], member, cells[1], process, cells[2], name,
				cells[3], cells[4])
		}
	}
	line("GROUP", "MEMBER", "PROCESS", "CLIENT-ID", "ASSIGNMENTS", "TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH",
		"MEMBER-PROTOCOL", "MEMBER-EPOCH")
	for i := range g.Members {
		m := &g.Members[i]
		tasks := assignedTasks(&m.Assignment, "")
		if t.verbose.Given() {
			tasks += assignedTasks(&m.TargetAssignment, "TARGET-")
		}
		protocol := "streams"
		if m.IsClassic {
			protocol = "classic"
		}
		line(g.Group, m.MemberID, m.ProcessID, m.ClientID, tasks, strconv.Itoa(int(g.AssignmentEpoch)),
			strconv.Itoa(int(g.Topology.Epoch)),
			protocol, strconv.Itoa(int(m.MemberEpoch)))
	}
}

// assignedTasks prints tasks as "ACTIVE: 0:[1,2]; ".
func assignedTasks(a *kmsg.StreamsAssignment, prefix string) string {
	var b strings.Builder
	for i, list := range [3][]kmsg.TaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		if len(list) > 0 {
			b.WriteString(prefix + [3]string{"ACTIVE: ", "STANDBY: ", "WARMUP: "}[i])
		}
		for _, ds := range list {
			ids := make([]string, len(ds.Partitions))
			for j, p := range ds.Partitions {
				ids[j] = strconv.Itoa(int(p))
			}
			b.WriteString(ds.SubtopologyID + ":[" + strings.Join(ids, ",") + "]; ")
		}
	}
	return b.String()
}

// printLags prints how far the active tasks are behind in their topics.
func (t *streamsGroups) printLags(ctx context.Context, g *client.StreamsGroup) error {
	partitions := activePartitions(g)
	starts, err := t.offsetsAt(ctx, partitions, -2)
	if err != nil {
		return err
	}
	ends, err := t.offsetsAt(ctx, partitions, -1)
	if err != nil {
		return err
	}
	committed, err := t.kafka.Committed(ctx, g.Group)
	if err != nil {
		return client.Execution(client.Execution(err))
	}
	if len(g.Members) == 0 {
		return nil
	}
	group := max(15, length(g.Group))
	topic := 15
	for _, p := range partitions {
		topic = max(topic, length(p.Topic))
	}
	line := func(id, name, partition, offset, epoch, end, lag string) {
		fmt.Fprintf(t.Out, "%-*s %-*s %-10s ", group, id, topic, name, partition)
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-15s %-15s %-15s %-15s\n", offset, epoch, end, lag)
		} else {
			fmt.Fprintln(t.Out, lag)
		}
	}
	line("GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET", "OFFSET-LAG")
	for _, p := range partitions {
		offset := "-"
		epoch := "-"
		start := starts[p]
		if c, ok := committed[p]; ok {
			offset = strconv.FormatInt(c.Offset, 10)
			start = c.Offset
			if c.Epoch >= 0 {
				epoch = strconv.Itoa(int(c.Epoch))
			}
		}
		line(g.Group, p.Topic, strconv.Itoa(int(p.Partition)), offset, epoch, strconv.FormatInt(ends[p], 10),
			strconv.FormatInt(ends[p]-start, 10))
	}
	return nil
}

// activePartitions returns the partitions that the active tasks read, in Kafka's order.
func activePartitions(g *client.StreamsGroup) []client.TopicPartition {
	var all []client.TopicPartition
	for i := range g.Members {
		for _, task := range g.Members[i].Assignment.ActiveTasks {
			for _, x := range g.Topology.Subtopologies {
				if x.SubtopologyID != task.SubtopologyID {
					continue
				}
				var internal []string
				for _, r := range x.RepartitionSourceTopics {
					internal = append(internal, r.Topic)
				}
				client.HashOrder(internal, 0)
				for _, topic := range slices.Concat(x.SourceTopics, internal) {
					for _, p := range task.Partitions {
						all = append(all, client.TopicPartition{Topic: topic, Partition: p})
					}
				}
			}
		}
	}
	client.HashOrderFunc(all, 0, client.TopicPartition.HashCode)
	return all
}

// printTopology prints the description of a topology. It returns false if there is none.
func (t *streamsGroups) printTopology(g *client.StreamsGroup) bool {
	switch d := g.TopologyDescription; {
	case d != nil:
		fmt.Fprintln(t.Out, formatTopology(d))
		return true
	case g.TopologyDescriptionStatus == 1:
		t.actionFailed("No topology description is stored for streams group '" + g.Group + "'.")
	case g.TopologyDescriptionStatus == 2:
		t.actionFailed("The broker failed to fetch the topology description for streams group '" + g.Group +
			"'. See the broker logs for details.")
	default:
		t.actionFailed("No topology description is available for streams group '" + g.Group +
			"' (status: NOT_REQUESTED).")
	}
	return false
}

// formatTopology formats a topology like Kafka Streams.
func formatTopology(d *kmsg.StreamsGroupDescribeResponseGroupTopologyDescription) string {
	var b strings.Builder
	b.WriteString("Topologies:\n")
	section := func(title string, nodes []kmsg.TopologyDescriptionNode) {
		b.WriteString("   Sub-topology: " + title + "\n")
		for i := range nodes {
			b.WriteString("    " + formatNode(&nodes[i], nodes) + "\n")
		}
		b.WriteString("\n")
	}
	for _, subtopology := range d.Subtopologies {
		section(subtopology.SubtopologyID, subtopology.Nodes)
	}
	for i, store := range d.GlobalStores {
		section(strconv.Itoa(len(d.Subtopologies)+i)+" for global store (will not generate tasks)",
			[]kmsg.TopologyDescriptionNode{store.Source, store.Processor})
	}
	return b.String()
}

func formatNode(n *kmsg.TopologyDescriptionNode, all []kmsg.TopologyDescriptionNode) string {
	list := func(names []string) string {
		return "[" + strings.Join(slices.Sorted(slices.Values(names)), ", ") + "]"
	}
	names := func(names []string) string {
		return otherwise(strings.Join(slices.Sorted(slices.Values(names)), ", "), "none")
	}
	var before []string
	for i := range all {
		if slices.Contains(all[i].Successors, n.Name) {
			before = append(before, all[i].Name)
		}
	}
	switch n.NodeType {
	case 1:
		return fmt.Sprintf("Source: %s (topics: %s)\n      --> %s", n.Name, list(n.SourceTopics), names(n.Successors))
	case 2:
		return fmt.Sprintf("Processor: %s (stores: %s)\n      --> %s\n      <-- %s",
			n.Name, list(n.Stores), names(n.Successors), names(before))
	}
	topic := "null"
	if n.SinkTopic != nil {
		topic = *n.SinkTopic
	}
	return fmt.Sprintf("Sink: %s (topic: %s)\n      <-- %s", n.Name, topic, names(before))
}
