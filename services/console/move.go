package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/rebalance"
	"weir/internal/report/balance"
	"weir/internal/report/permits"
	"weir/protocol"
)

// placement says on which brokers the replicas of a partition are, the preferred leader first, and
// where they will be.
type placement struct {
	client.TopicPartition
	Before, After []int32
	Size          int64            // bytes to copy
	Dirs          map[int32]string // see balance.Move
}

// Field is what the form to move the partition sends: topic/partition/brokers, followed by
// /broker=directory&... if the plan has chosen log directories.
func (m placement) Field() string {
	field := fmt.Sprintf("%s/%d/%s", m.Topic, m.Partition, strings.ReplaceAll(ids(m.After), " ", ""))
	if len(m.Dirs) == 0 {
		return field
	}
	dirs := url.Values{}
	for id, dir := range m.Dirs {
		dirs.Set(strconv.Itoa(int(id)), dir)
	}
	return field + "/" + dirs.Encode()
}

// planPage selects partitions and brokers, and then shows the moves before the user starts them.
type planPage struct {
	form
	Brokers  []brokerChoice
	Rows     []placement // the first moves
	Moves    int
	Size     int64 // bytes to copy
	Later    int   // partitions whose new leader needs a copy, and then an election
	Stay     int   // partitions that need more brokers than run
	Stuck    []rebalance.Stuck
	Warnings []string
	NoSpace  *rebalance.Shortage // or nil
	BadDirs  []string            // they accept no replicas
	Placed   int                 // partitions that stay because a client has placed them
	Running  int                 // reassignments, which the plan leaves alone
	Partial  bool                // the user may not see all topics
	Single   bool                // the plan is for a single partition
	// IsChoice means that the user has chosen the brokers. The moves then count as placed by a client,
	// so that balancing does not undo them.
	IsChoice bool
	Balance  []*brokerShare
	Confirm  confirmation
}

type brokerChoice struct {
	ID       int32
	Rack     string
	Chosen   bool
	IsClosed bool // it takes no replicas
}

// showPlan plans how to spread a partition, those of a topic, or all of them over some brokers. It asks
// whether to start the moves only if the query has a selection. Otherwise the page has the selection form.
func showPlan(k *cluster, r *http.Request, f form) (*page, error) {
	layout, err := rebalance.Read(r.Context(), k.Client)
	if err != nil {
		return nil, err
	}
	p := &planPage{form: form{r.URL.Query(), f.Problem}, Running: len(layout.Running)}
	p.Partial = layout.State.CompleteView(r.Context())
	shown := &page{Template: "move", Title: "Reassign partitions", Section: "brokers", Data: p}
	moves, err := p.plan(r.Context(), k, layout)
	if err != nil {
		if p.Problem == "" { // or the reason why the move has failed, which matters more
			p.Problem = problemOf(err)
		}
		shown.Status = http.StatusUnprocessableEntity
	}
	p.Moves = len(moves)
	var all []placement
	if len(moves) > 0 && len(p.Values) > 0 && !p.Values.Has(editField) {
		all = placementsOf(moves)
		shown.Template = "move-plan"
		_, p.Later = findElections(layout, moves)
		p.Confirm = confirmation{
			Fields: url.Values{"move": joinFields(all), shownField: {k.moveState(r.Context(), layout, moves)}},
			Option: &option{"Replication throttle (bytes per second and broker)", "limit", f.Value("limit"), "such as 10MB"},
			Button: "Reassign the partitions", Cancel: editAddress(r)}
		if !p.IsChoice {
			p.Confirm.Fields.Set("balance", "1")
		}
	}
	for _, row := range all {
		p.Size += row.Size
	}
	p.Rows, _ = firstRows(all)
	p.Stuck, _ = firstRows(p.Stuck)
	p.Balance = weighBrokers(layout.Metadata.Brokers.NodeIDs(), layout.Metadata, layout.Sizes, all)
	return shown, nil
}

func placementsOf(moves []balance.Move) (all []placement) {
	for _, m := range moves {
		all = append(all, placement{partitionOf(m), m.From, m.To, m.Size * int64(len(m.Adding())), m.Dirs})
	}
	return all
}

// plan returns the moves that the form asks for. Replicas leave the brokers that are not chosen,
// and those that do not run.
func (p *planPage) plan(ctx context.Context, k *cluster, layout *rebalance.Layout) ([]balance.Move, error) {
	p.Single = p.Value("partition") != ""
	chosen := p.chooseBrokers(layout)
	if len(chosen) == 0 {
		return nil, invalid("Choose at least one target broker.")
	}
	partitions, replicas, err := choosePartitions(layout.Metadata, p.Values)
	if err != nil {
		return nil, err
	}
	p.IsChoice = p.Single || len(chosen) < len(p.Brokers)
	tooFew := func(d kadm.PartitionDetail) bool {
		return len(layout.Target(client.TopicPartition{Topic: d.Topic, Partition: d.Partition})) > len(chosen)
	}
	if all := len(partitions); replicas == 0 && len(chosen) == len(p.Brokers) {
		partitions = slices.DeleteFunc(partitions, tooFew)
		p.Stay = all - len(partitions)
	}
	if err := checkBrokers(partitions, replicas, len(chosen)); err != nil {
		return nil, err
	}
	goal := rebalance.Goal{Replicas: replicas, Placed: p.Single || p.Value("placed") != "",
		Without: removeIDs(slices.Sorted(maps.Keys(layout.Replicas())), chosen)}
	for _, b := range p.Brokers {
		if !b.Chosen {
			goal.Without = append(goal.Without, b.ID)
		}
	}
	if name := strings.TrimSpace(p.Value("topic")); name != "" {
		goal.Topics = []string{name}
	}
	if p.Single && len(partitions) != 1 {
		return nil, nil
	} else if p.Single {
		goal.Partition = &partitions[0].Partition
	}
	if replicas > 0 {
		if err := layout.CheckReplicas(ctx, k.Client, goal); err != nil {
			return nil, invalid("The replicas cannot change: %s.", safeText(err.Error()))
		}
	}
	plan := layout.Plan(goal)
	if p.Warnings, err = layout.WriteWarnings(ctx, k.Client, plan); err != nil {
		return nil, err
	}
	p.Warnings = append(p.Warnings, layout.SpaceWarnings(plan)...)
	p.Warnings = append(p.Warnings, redundancyWarnings(plan.Moves)...)
	p.Placed, p.NoSpace, p.BadDirs = len(plan.Placed), plan.NoSpace, layout.BadDirs()
	p.Stuck = slices.DeleteFunc(plan.Stuck, func(s rebalance.Stuck) bool {
		return replicas == 0 && tooFew(kadm.PartitionDetail{Topic: s.Topic, Partition: s.Partition})
	})
	if p.Single && p.Value("leader") != "" {
		p.NoSpace = nil // the user has chosen the broker
		return chooseLeader(layout, partitions[0], plan.Moves, chosen, p.Value("leader"))
	}
	return plan.Moves, nil
}

// redundancyWarnings returns a warning for each replication factor to which moves lower partitions.
func redundancyWarnings(moves []balance.Move) (warnings []string) {
	lowered := map[int]int{}
	for _, m := range moves {
		if len(m.To) < len(m.From) {
			lowered[len(m.To)]++
		}
	}
	for _, factor := range slices.Sorted(maps.Keys(lowered)) {
		warnings = append(warnings, fmt.Sprintf("this lowers the replication factor of %s to %d, which reduces "+
			"redundancy: the other replicas are deleted, and losing the data of %s can then lose all records of a partition",
			plural(lowered[factor], "partition"), factor, plural(factor, "broker")))
	}
	return warnings
}

// chooseBrokers returns the brokers in service that a form names, all if it lacks the field. The selection
// form always sends an empty value, so that unticking every broker chooses none.
func (p *planPage) chooseBrokers(layout *rebalance.Layout) (chosen []int32) {
	wanted, running := p.Values["broker"], layout.Metadata.Brokers.NodeIDs()
	for _, b := range layout.Brokers {
		if !slices.Contains(running, b.ID) || b.State == balance.Leaving {
			continue
		}
		choice := brokerChoice{ID: b.ID, Rack: b.Rack, IsClosed: b.State != balance.Open,
			Chosen: len(wanted) == 0 || slices.Contains(wanted, strconv.Itoa(int(b.ID)))}
		if choice.Chosen {
			chosen = append(chosen, b.ID)
		}
		p.Brokers = append(p.Brokers, choice)
	}
	return chosen
}

// chooseLeader changes the plan of a single partition so that a broker is its preferred leader. It
// replaces the last replica if the broker has none.
func chooseLeader(
	layout *rebalance.Layout, d kadm.PartitionDetail, moves []balance.Move, chosen []int32, typed string,
) ([]balance.Move, error) {
	id, err := strconv.ParseInt(typed, 10, 32)
	if err != nil || !slices.Contains(chosen, int32(id)) {
		return nil, invalid("The partition is not assigned to broker %s, so that broker cannot lead it.", safe(typed))
	}
	p := client.TopicPartition{Topic: d.Topic, Partition: d.Partition}
	m := balance.Move{Topic: d.Topic, Partition: d.Partition, From: layout.Target(p), To: layout.Target(p),
		Size: layout.Size(p)}
	if len(moves) > 0 {
		m = moves[0]
	}
	others := removeIDs(m.To, []int32{int32(id)})
	if m.To = append([]int32{int32(id)}, others[:len(m.To)-1]...); slices.Equal(m.To, m.From) {
		return nil, nil
	}
	return []balance.Move{m}, nil
}

// choosePartitions returns the partitions that a form selects, and how many replicas they get. 0
// means as many as before.
func choosePartitions(m kadm.Metadata, typed url.Values) (all []kadm.PartitionDetail, replicas int, err error) {
	if text := strings.TrimSpace(typed.Get("replicas")); text != "" {
		replicas, err = strconv.Atoi(text)
		if err != nil || replicas < 1 {
			return nil, 0, invalid("The replication factor must be at least 1.")
		}
	}
	name := strings.TrimSpace(typed.Get("topic"))
	only, err := parsePartition(strings.TrimSpace(typed.Get("partition")))
	if err == nil && only >= 0 && name == "" {
		err = invalid("Enter the topic of partition %d.", only)
	}
	if err != nil {
		return nil, 0, err
	}
	for _, t := range m.Topics.Sorted() {
		for _, p := range t.Partitions.Sorted() {
			if (name == "" || name == t.Topic) && (only < 0 || only == p.Partition) && len(p.Replicas) > 0 {
				all = append(all, p)
			}
		}
	}
	if _, ok := m.Topics[name]; ok && only >= 0 && len(all) == 0 {
		return nil, 0, notFound("Topic %s has no partition %d.", safe(name), only)
	}
	if name != "" && len(all) == 0 {
		return nil, 0, notFound("Topic %s does not exist.", safe(name))
	}
	return all, replicas, nil
}

// checkBrokers returns an error if a partition needs more brokers for its replicas than there are.
func checkBrokers(all []kadm.PartitionDetail, replicas, brokers int) error {
	for _, p := range all {
		if need := cmp.Or(replicas, len(p.Replicas)); need > brokers {
			return invalid("Partition %d of topic %s needs %d brokers for its replicas. Choose more brokers, or a "+
				"lower replication factor.", p.Partition, p.Topic, need)
		}
	}
	return nil
}

func partitionOf(m balance.Move) client.TopicPartition {
	return client.TopicPartition{Topic: m.Topic, Partition: m.Partition}
}

// moveState identifies what moves rely on: the IDs of their topics, the replicas, and min.insync.replicas where
// the replication factor changes.
func (c *cluster) moveState(ctx context.Context, layout *rebalance.Layout, moves []balance.Move) string {
	var state []any
	resized := map[string]bool{}
	ctx = permits.With(ctx, c.lacks)
	for _, m := range moves {
		replicas := layout.Target(partitionOf(m))
		state = append(state, layout.Metadata.Topics[m.Topic].ID, replicas)
		if len(replicas) != len(m.To) && !permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribeConfigs, m.Topic) {
			resized[m.Topic] = true
		}
	}
	for d := range c.DescribeEach(ctx, client.TopicResource, slices.Sorted(maps.Keys(resized))) {
		for _, e := range d.Entries {
			if e.Name == "min.insync.replicas" {
				state = append(state, e.Text())
			}
		}
	}
	return stateOf(state...)
}

// findElections finds the moves that give a partition another preferred leader, but keep its leader as a replica. A
// reassignment elects no leader then. now has those whose preferred leader is in sync, and later counts the others.
func findElections(layout *rebalance.Layout, moves []balance.Move) (now []client.TopicPartition, later int) {
	for _, m := range moves {
		switch d := layout.Metadata.Topics[m.Topic].Partitions[m.Partition]; {
		case d.Leader == m.To[0] || !slices.Contains(m.To, d.Leader):
		case slices.Contains(d.ISR, m.To[0]):
			now = append(now, partitionOf(m))
		default:
			later++
		}
	}
	return now, later
}

// movePartitions begins to move partitions as showPlan has shown. A script can send all instead of the
// moves, to start whatever the query's plan is now.
func movePartitions(k *cluster, r *http.Request) (string, error) {
	ctx := r.Context()
	moves, err := parseMoves(r.PostForm["move"])
	if err != nil {
		return "", err
	}
	layout, err := rebalance.Read(permits.With(ctx, k.lacks), k.Client)
	if err == nil && r.PostFormValue("all") != "" {
		moves, err = (&planPage{form: form{Values: r.URL.Query()}}).plan(ctx, k, layout)
	}
	if err != nil {
		return "", err
	}
	if len(moves) == 0 {
		return "", invalid("There are no partitions to move.")
	}
	const changed = "A topic's replicas or min.insync.replicas changed, or it was recreated,"
	if err := checkUnchanged(r, k.moveState(ctx, layout, moves), changed); err != nil {
		return "", err
	}
	replicas := map[client.TopicPartition][]int32{}
	for i, m := range moves {
		replicas[partitionOf(m)] = m.To
		moves[i].From = layout.Target(partitionOf(m)) // then the controller also checks the replication factor
	}
	if err := k.limitMoves(r, replicas); err != nil {
		return "", err
	}
	rejections, err := rebalance.Start(ctx, k.Client, moves, r.PostFormValue("balance") != "")
	if err != nil {
		return "", err
	}
	if rejected, err := firstFailure(rejections, protocol.None); err != nil {
		return "", failedPartly(r, len(moves)-rejected, len(moves), "partitions are being reassigned", err)
	}
	done := []string{"moving"}
	now, later := findElections(layout, moves)
	if len(now) > 0 {
		if _, err := k.electPreferred(r, now); err != nil {
			later++ // the page of the brokers offers the election again, and then shows the error
		} else {
			done = append(done, "led")
		}
	}
	if later > 0 {
		done = append(done, "unled")
	}
	return "/brokers?" + url.Values{"done": done}.Encode(), nil
}

// parseMoves reads the values of placement.Field.
func parseMoves(fields []string) (moves []balance.Move, err error) {
	for _, field := range splitFields(fields) {
		parts := strings.Split(field, "/")
		if len(parts) != 3 && len(parts) != 4 {
			return nil, invalid("%s is not a topic, a partition and brokers.", safe(field))
		}
		m := balance.Move{Topic: parts[0]}
		if m.Partition, err = parsePartition(parts[1]); err != nil {
			return nil, err
		}
		for text := range strings.SplitSeq(parts[2], ",") {
			id, err := strconv.ParseInt(text, 10, 32)
			if err != nil {
				return nil, invalid("%s is not a broker ID.", safe(text))
			}
			m.To = append(m.To, int32(id))
		}
		if len(parts) == 4 {
			if m.Dirs, err = parseDirs(parts[3]); err != nil {
				return nil, invalid("%s is not a list of brokers and log directories.", safe(parts[3]))
			}
		}
		moves = append(moves, m)
	}
	return moves, nil
}

func parseDirs(text string) (map[int32]string, error) {
	values, err := url.ParseQuery(text)
	if err != nil {
		return nil, err
	}
	dirs := map[int32]string{}
	for broker := range values {
		id, err := strconv.ParseInt(broker, 10, 32)
		if err != nil {
			return nil, err
		}
		dirs[int32(id)] = values.Get(broker)
	}
	return dirs, nil
}
