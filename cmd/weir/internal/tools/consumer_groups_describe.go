package tools

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"weir/client"
	"weir/protocol"
)

func (t *groupTool) describeGroups(ctx context.Context) error {
	ids, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	ids = unique(ids)
	slices.Sort(ids)
	groups, err := inBatches(ids, func(ids []string) ([]*client.GroupDescription, error) {
		byID, err := t.kafka.DescribeGroups(ctx, ids)
		groups := make([]*client.GroupDescription, len(ids))
		for i, id := range ids {
			groups[i] = byID[id]
		}
		return groups, err
	})
	if err != nil {
		return client.Execution(err)
	}
	if t.members.Given() {
		for _, g := range groups {
			t.printMembers(g)
		}
		return nil
	}
	if t.state.Given() {
		for _, g := range groups {
			t.printState(g)
		}
		return nil
	}
	rows, err := inBatches(groups, func(groups []*client.GroupDescription) ([][]offsetRow, error) {
		return t.readOffsets(ctx, groups)
	})
	if err != nil {
		return err
	}
	for i, g := range groups {
		t.printOffsets(g, rows[i])
	}
	return nil
}

// groupBatch is the number of groups that share their requests. It bounds the size of a response.
const groupBatch = 500

// inBatches returns the result of read for each group. Kafka reports the error of the first group that
// fails, and a batch does not tell which one that is. So a batch that fails is read again group by group.
func inBatches[Group, Result any](groups []Group, read func([]Group) ([]Result, error)) ([]Result, error) {
	var all []Result
	for size := groupBatch; len(groups) > 0; {
		batch := groups[:min(size, len(groups))]
		switch results, err := read(batch); {
		case err == nil:
			all, groups = append(all, results...), groups[len(batch):]
		case len(batch) > 1:
			size = 1
		default:
			return nil, err
		}
	}
	return all, nil
}

// shown prints a note about the state of a group. It reports whether there is more to print.
func (t *groupTool) shown(g *client.GroupDescription, rows int) bool {
	switch g.State {
	case "Dead":
		t.actionFailed("Consumer group '" + g.ID + "' does not exist.")
		return false
	case "Empty":
		fmt.Fprintf(t.Err, "\nConsumer group '%s' has no active members.\n", g.ID)
	case "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling":
		fmt.Fprintf(t.Err, "\nWarning: Consumer group '%s' is rebalancing.\n", g.ID)
	}
	return rows > 0
}

// offsetRow is a line of --describe: a partition, or a member without partitions.
type offsetRow struct {
	partition               client.TopicPartition
	epoch, offset, end, lag string
	consumer, host, client  string
}

// readOffsets returns the rows of each group.
func (t *groupTool) readOffsets(ctx context.Context, groups []*client.GroupDescription) ([][]offsetRow, error) {
	ids := make([]string, len(groups))
	for i, g := range groups {
		ids[i] = g.ID
	}
	committed, err := t.kafka.CommittedByGroup(ctx, ids)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	owners := make([][]client.GroupMember, len(groups))
	var partitions []client.TopicPartition
	for i, g := range groups {
		owners[i] = partitionOwners(g, committed[g.ID])
		for _, m := range owners[i] {
			partitions = append(partitions, m.Assigned...)
		}
	}
	client.SortPartitions(partitions)
	ends, err := t.ends(ctx, slices.Compact(partitions))
	if err != nil {
		return nil, err
	}
	rows := make([][]offsetRow, len(groups))
	for i, g := range groups {
		rows[i] = offsetRows(owners[i], committed[g.ID], ends)
	}
	return rows, nil
}

// partitionOwners returns the members in the order of their rows, and then a placeholder with the
// partitions that only have a committed offset.
func partitionOwners(g *client.GroupDescription, committed map[client.TopicPartition]client.Offset) []client.GroupMember {
	members := slices.Clone(g.Members)
	slices.SortStableFunc(members, func(a, b client.GroupMember) int { return len(b.Assigned) - len(a.Assigned) })
	rest := maps.Clone(committed)
	for _, m := range members {
		for _, p := range m.Assigned {
			delete(rest, p)
		}
	}
	return append(members, client.GroupMember{ID: "-", Host: "-", ClientID: "-", Assigned: slices.Collect(maps.Keys(rest))})
}

// offsetRows returns a row for each partition of the members.
func offsetRows(members []client.GroupMember, committed, ends map[client.TopicPartition]client.Offset) []offsetRow {
	var rows []offsetRow
	for _, m := range members {
		client.SortPartitions(m.Assigned)
		for _, p := range m.Assigned {
			row := offsetRow{partition: p, epoch: "-", offset: "-", end: "-", lag: "-",
				consumer: m.ID, host: m.Host, client: m.ClientID}
			offset, isCommitted := committed[p]
			if isCommitted {
				row.offset = strconv.FormatInt(offset.Offset, 10)
				if offset.Epoch >= 0 {
					row.epoch = strconv.Itoa(int(offset.Epoch))
				}
			}
			if end, ok := ends[p]; ok && end.Err == nil {
				row.end = strconv.FormatInt(end.Offset, 10)
				if isCommitted {
					row.lag = strconv.FormatInt(end.Offset-offset.Offset, 10)
				}
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// ends returns the end offsets of the partitions that have a leader.
func (t *groupTool) ends(
	ctx context.Context, partitions []client.TopicPartition,
) (map[client.TopicPartition]client.Offset, error) {
	topics, err := t.describePartitions(ctx, partitions)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	led := slices.DeleteFunc(slices.Clone(partitions), func(p client.TopicPartition) bool {
		leader, ok := topics[p]
		return ok && leader < 0
	})
	ends, err := t.kafka.ListOffsets(ctx, led, -1)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	for _, p := range led {
		if ends[p].Err != nil {
			return nil, client.Execution(client.Execution(ends[p].Err))
		}
	}
	return ends, nil
}

// describePartitions returns the leaders of all partitions of the topics that partitions belong to.
func (t *groupTool) describePartitions(
	ctx context.Context, partitions []client.TopicPartition,
) (map[client.TopicPartition]int32, error) {
	var names []string
	for _, partition := range partitions {
		names = append(names, partition.Topic)
	}
	slices.Sort(names)
	leaders := map[client.TopicPartition]int32{}
	if len(names) == 0 {
		return leaders, nil
	}
	topics, err := t.kafka.DescribeTopics(ctx, slices.Compact(names), 2000)
	for _, topic := range topics {
		for _, part := range topic.Partitions {
			leaders[client.TopicPartition{Topic: topic.Name, Partition: part.Partition}] = part.Leader
		}
	}
	return leaders, err
}

func (t *groupTool) printOffsets(g *client.GroupDescription, rows []offsetRow) {
	if !t.shown(g, len(rows)) {
		return
	}
	group := max(15, length(g.ID))
	topic := 15
	consumer := 15
	host := 15
	for _, r := range rows {
		topic, consumer, host = max(topic, length(r.partition.Topic)), max(consumer, length(r.consumer)),
			max(host, length(r.host))
	}
	out := bufio.NewWriter(t.Out)
	defer out.Flush()
	line := func(name, topicName, partition string, r offsetRow) {
		fmt.Fprintf(out, "\n%-*s %-*s %-10s ", group, name, topic, topicName, partition)
		if t.verbose.Given() {
			fmt.Fprintf(out, "%-15s ", r.epoch)
		}
		fmt.Fprintf(out, "%-15s %-15s %-15s %-*s %-*s %s", r.offset, r.end, r.lag, consumer, r.consumer, host, r.host,
			r.client)
	}
	line("GROUP", "TOPIC", "PARTITION", offsetRow{epoch: "LEADER-EPOCH", offset: "CURRENT-OFFSET",
		end: "LOG-END-OFFSET", lag: "LAG",
		consumer: "CONSUMER-ID", host: "HOST", client: "CLIENT-ID"})
	for _, r := range rows {
		line(g.ID, r.partition.Topic, strconv.Itoa(int(r.partition.Partition)), r)
	}
	fmt.Fprintln(out)
}

func (t *groupTool) printState(g *client.GroupDescription) {
	if !t.shown(g, 1) {
		return
	}
	coordinator := fmt.Sprintf("%s:%d  (%d)", g.Coordinator.Host, g.Coordinator.Port, g.Coordinator.ID)
	group := max(15, length(g.ID))
	wide := max(25, length(coordinator))
	line := func(id, coordinator, assignor, state, epoch, target, members string) {
		fmt.Fprintf(t.Out, "\n%-*s %-*s %-20s %-20s ", group, id, wide, coordinator, assignor, state)
		if t.verbose.Given() {
			fmt.Fprintf(t.Out, "%-15s %-25s ", epoch, target)
		}
		fmt.Fprint(t.Out, members)
	}
	line("GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH",
		"#MEMBERS")
	line(g.ID, coordinator, otherwise(g.Assignor, "-"), g.State, orDash(g.Epoch), orDash(g.TargetEpoch),
		strconv.Itoa(len(g.Members)))
	fmt.Fprintln(t.Out)
}

func orDash(n *int32) string {
	if n == nil {
		return "-"
	}
	return strconv.Itoa(int(*n))
}

func (t *groupTool) printMembers(g *client.GroupDescription) {
	t.shown(g, len(g.Members))
	rows := [][]string{{"GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID", "#PARTITIONS",
		"CURRENT-EPOCH", "CURRENT-ASSIGNMENT", "TARGET-EPOCH", "TARGET-ASSIGNMENT", "UPGRADED"}}
	width := []int{15, 15, 17, 15, 15, 15, 15, 20, 15, 20, 0}
	instances := false
	classic := false
	upgraded := false
	for _, m := range g.Members {
		up := "-"
		if m.Upgraded != nil {
			up = strconv.FormatBool(*m.Upgraded)
			classic, upgraded = classic || !*m.Upgraded, upgraded || *m.Upgraded
		}
		instances = instances || m.InstanceID != ""
		rows = append(rows, []string{g.ID, m.ID, m.InstanceID, m.Host, m.ClientID, strconv.Itoa(len(m.Assigned)),
			orDash(m.Epoch), assignment(m.Assigned), orDash(g.TargetEpoch), assignment(m.Target), up})
	}
	for _, row := range rows[1:] {
		for _, i := range []int{0, 1, 2, 3, 4, 7, 9} {
			width[i] = max(width[i], length(row[i]))
		}
	}
	fmt.Fprintln(t.Out)
	for _, row := range rows {
		for i, cell := range row {
			switch {
			case i == 2 && !instances, i > 5 && !t.verbose.Given(), i == 10 && !(classic && upgraded):
			case i == 9 && !(classic && upgraded), i == 10:
				fmt.Fprintf(t.Out, "%-*s", width[i], cell)
			default:
				fmt.Fprintf(t.Out, "%-*s ", width[i], cell)
			}
		}
		fmt.Fprintln(t.Out)
	}
}

// assignment prints partitions as topic:0,1;other:2.
func assignment(partitions []client.TopicPartition) string {
	if len(partitions) == 0 {
		return "-"
	}
	client.SortPartitions(partitions)
	var b strings.Builder
	for i, p := range partitions {
		switch {
		case i > 0 && partitions[i-1].Topic == p.Topic:
			b.WriteByte(',')
		case i > 0:
			b.WriteByte(';')
			fallthrough
		default:
			b.WriteString(p.Topic + ":")
		}
		b.WriteString(strconv.Itoa(int(p.Partition)))
	}
	return b.String()
}

// deleteGroupOffsets is --delete-offsets.
func (t *groupTool) deleteGroupOffsets(ctx context.Context) error {
	var partitions []client.TopicPartition
	results := map[client.TopicPartition]error{}
	for _, topic := range t.topic.Values() {
		if strings.Contains(topic, ":") {
			some, err := t.partitionsOf(topic)
			if err != nil {
				return err
			}
			partitions = append(partitions, some...)
			continue
		}
		described, err := t.kafka.DescribeTopics(ctx, []string{topic}, 2000)
		if err != nil {
			results[client.TopicPartition{Topic: topic, Partition: -1}] = client.Execution(err)
		}
		for _, d := range described {
			for _, p := range d.Partitions {
				partitions = append(partitions, client.TopicPartition{Topic: topic, Partition: p.Partition})
			}
		}
	}
	return t.deleteOffsetsOf(ctx, partitions, results)
}

// deleteOffsetsOf deletes offsets and prints the results, also those of topics that failed before.
func (t *groupTool) deleteOffsetsOf(
	ctx context.Context, partitions []client.TopicPartition, results map[client.TopicPartition]error,
) error {
	failed, err := t.kafka.DeleteOffsets(ctx, t.group.Text(), partitions)
	for _, p := range partitions {
		results[p] = nil
		if e := first(err, failed[p]); e != nil {
			results[p] = client.Execution(e)
		}
	}
	for _, p := range partitions {
		if err == nil {
			err = failed[p]
		}
	}
	t.explainDeletion(err)
	t.printDeletions(results)
	return nil
}

// explainDeletion prints the result of --delete-offsets in one line.
func (t *groupTool) explainDeletion(err error) {
	e, ok := err.(*client.Exception)
	switch {
	case err == nil:
		fmt.Fprintf(t.Out, "Request succeeded for deleting offsets from group %s.\n", t.group.Text())
	case !ok:
		t.actionFailed("Encountered some unknown error: " + err.Error())
	case slices.Contains([]protocol.Code{protocol.InvalidGroupID, protocol.GroupIDNotFound,
		protocol.GroupAuthorizationFailed, protocol.NonEmptyGroup}, e.Code):
		t.actionFailed(client.Failure(int16(e.Code), nil).Error())
	case slices.Contains([]protocol.Code{protocol.GroupSubscribedToTopic, protocol.TopicAuthorizationFailed,
		protocol.UnknownTopicOrPartition}, e.Code):
		t.actionFailed("Encountered some partition-level error, see the follow-up details.")
	default:
		t.actionFailed("Encountered some unknown error: " + e.Code.String())
	}
}

func (t *groupTool) printDeletions(results map[client.TopicPartition]error) {
	width := 15
	var order []client.TopicPartition
	for p := range results {
		width = max(width, length(p.Topic))
		order = append(order, p)
	}
	key := func(p client.TopicPartition) string { return p.Topic + strconv.Itoa(int(p.Partition)) }
	slices.SortFunc(order, func(a, b client.TopicPartition) int { return strings.Compare(key(a), key(b)) })
	fmt.Fprintf(t.Out, "\n%-*s %-10s %-15s", width, "TOPIC", "PARTITION", "STATUS")
	for _, p := range order {
		partition := strconv.Itoa(int(p.Partition))
		status := "Successful"
		if p.Partition < 0 {
			partition = "-"
		}
		if results[p] != nil {
			status = "Error: " + results[p].Error()
		}
		fmt.Fprintf(t.Out, "\n%-*s %-10s %-15s", width, p.Topic, partition, status)
	}
	fmt.Fprintln(t.Out)
}
