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

func (t *groupTool) describeShareGroups(ctx context.Context) error {
	ids := t.group.Values()
	if t.allGroups.Given() {
		known, err := t.existingShareGroups(ctx, nil)
		if err != nil {
			return client.Execution(client.Execution(err))
		}
		for _, g := range known {
			ids = append(ids, g.ID)
		}
	}
	ids = unique(ids)
	slices.Sort(ids)
	groups := make([]*client.ShareGroup, len(ids))
	offsets := make([]map[client.TopicPartition]*client.ShareOffset, len(ids))
	for i, id := range ids {
		var err error
		if groups[i], err = t.kafka.DescribeShareGroup(ctx, id); err != nil {
			return client.Execution(err)
		}
		if t.members.Given() || t.state.Given() {
			continue
		}
		if offsets[i], err = t.kafka.ShareOffsets(ctx, id); err != nil {
			return client.Execution(client.Execution(err))
		}
	}
	for i, g := range groups {
		switch {
		case t.members.Given():
			t.printShareMembers(g)
		case t.state.Given():
			t.printShareState(g)
		default:
			t.printShareOffsets(g.GroupID, offsets[i])
		}
	}
	return nil
}

// noteShareState prints a note about a group without members.
func (t *groupTool) noteShareState(g *client.ShareGroup) {
	switch g.GroupState {
	case "Dead":
		t.actionFailed("Share group '" + g.GroupID + "' does not exist.")
	case "Empty":
		fmt.Fprintf(t.Err, "\nShare group '%s' has no active members.\n", g.GroupID)
	}
}

func (t *groupTool) printShareState(g *client.ShareGroup) {
	t.noteShareState(g)
	coordinator := fmt.Sprintf("%s:%d  (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.ID)
	group := max(15, length(g.GroupID))
	wide := max(25, length(coordinator))
	line := func(id, coordinator, state, epoch, assigned, members string) {
		fmt.Fprintf(t.Out, "\n%-*s %-*s %-15s ", group, id, wide, coordinator, state)
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-12s %-17s ", epoch, assigned)
		}
		fmt.Fprint(t.Out, members)
	}
	line("GROUP", "COORDINATOR (ID)", "STATE", "GROUP-EPOCH", "ASSIGNMENT-EPOCH", "#MEMBERS")
	line(g.GroupID, coordinator, g.GroupState, strconv.Itoa(int(g.GroupEpoch)), strconv.Itoa(int(g.AssignmentEpoch)),
		strconv.Itoa(len(g.Members)))
	fmt.Fprintln(t.Out)
}

func (t *groupTool) printShareMembers(shareGroup *client.ShareGroup) {
	t.noteShareState(shareGroup)
	if len(shareGroup.Members) == 0 {
		return
	}
	slices.SortFunc(shareGroup.Members, func(a, b kmsg.ShareGroupDescribeResponseGroupMember) int {
		return strings.Compare(a.MemberID, b.MemberID)
	})
	id := 15
	host := 15
	name := 15
	for i := range shareGroup.Members {
		m := &shareGroup.Members[i]
		id, host, name = max(id, length(m.MemberID)), max(host, length(m.ClientHost)), max(name, length(m.ClientID))
	}
	line := func(group, member, partition, client, partitions, epoch, assigned string) {
		fmt.Fprintf(t.Out, "\n%-*s %-*s %-*s %-*s %-12s ", max(15, length(shareGroup.GroupID)), group, id, member, host,
			partition,
			name, client, partitions)
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-13s ", epoch)
		}
		fmt.Fprint(t.Out, assigned)
	}
	line("GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS", "MEMBER-EPOCH", "ASSIGNMENT")
	for i := range shareGroup.Members {
		m := &shareGroup.Members[i]
		var partitions []client.TopicPartition
		for _, topic := range m.Assignment.TopicPartitions {
			for _, p := range topic.Partitions {
				partitions = append(partitions, client.TopicPartition{Topic: topic.Topic, Partition: p})
			}
		}
		assigned := ""
		if len(partitions) > 0 {
			assigned = assignment(partitions)
		}
		line(shareGroup.GroupID, m.MemberID, m.ClientHost, m.ClientID, strconv.Itoa(len(partitions)),
			strconv.Itoa(int(m.MemberEpoch)), assigned)
	}
	fmt.Fprintln(t.Out)
}

func (t *groupTool) printShareOffsets(id string, offsets map[client.TopicPartition]*client.ShareOffset) {
	if len(offsets) == 0 {
		fmt.Fprintf(t.Out, "\nShare group '%s' has no offset information.\n", id)
		return
	}
	topic := 15
	for p := range offsets {
		topic = max(topic, length(p.Topic))
	}
	line := func(group, name, partition, epoch, start, lag string) {
		fmt.Fprintf(t.Out, "\n%-*s %-*s %-10s ", max(15, length(id)), group, topic, name, partition)
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-13s ", epoch)
		}
		fmt.Fprintf(t.Out, "%-13s %s", start, lag)
	}
	line("GROUP", "TOPIC", "PARTITION", "LEADER-EPOCH", "START-OFFSET", "LAG")
	for _, p := range client.SortedPartitions(offsets) {
		epoch := "-"
		start := "-"
		lag := "-"
		if o := offsets[p]; o != nil {
			start = strconv.FormatInt(o.Start, 10)
			if o.Epoch >= 0 {
				epoch = strconv.Itoa(int(o.Epoch))
			}
			if o.Lag >= 0 {
				lag = strconv.FormatInt(o.Lag, 10)
			}
		}
		line(id, p.Topic, strconv.Itoa(int(p.Partition)), epoch, start, lag)
	}
	fmt.Fprintln(t.Out)
}
