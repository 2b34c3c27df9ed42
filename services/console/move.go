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

	"weir/client"
	"weir/client/rebalance"
	"weir/internal/report/balance"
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
			p.Problem = err.Error()
		}
		shown.Status = http.StatusUnprocessableEntity
	}
	p.Moves = len(moves)
	var all []placement
	if len(moves) > 0 && len(p.Values) > 0 && !p.Values.Has(editField) {
		all = placementsOf(moves)
		shown.Template = "move-plan"
		p.Confirm = confirmation{Fields: url.Values{"move": joinFields(all)}, Button: "Reassign the partitions",
			Option: &option{"Replication throttle (bytes per second and broker)", "limit", f.Value("limit"), "such as 10MB"},
			Cancel: editAddress(r)}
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
		all = append(all, placement{client.TopicPartition{Topic: m.Topic, Partition: m.Partition}, m.From, m.To,
			m.Size * int64(len(m.Adding())), m.Dirs})
	}
	return all
}

// plan returns the moves that the form asks for. Replicas leave the brokers that are not chosen,
// and those that do not run.
func (p *planPage) plan(ctx context.Context, k *cluster, layout *rebalance.Layout) ([]balance.Move, error) {
	p.Single = p.Value("partition") != ""
	chosen := p.chooseBrokers(layout)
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
			return nil, invalid("The replicas cannot change: %s.", safe(err.Error()))
		}
	}
	plan := layout.Plan(goal)
	if p.Warnings, err = layout.WriteWarnings(ctx, k.Client, plan); err != nil {
		return nil, err
	}
	p.Warnings = append(p.Warnings, layout.SpaceWarnings(plan)...)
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

// chooseBrokers returns the brokers in service that a form names, all if it names none.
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

// movePartitions begins to move partitions as showPlan has shown. A script can send all instead of the
// moves, to start whatever the query's plan is now.
func movePartitions(k *cluster, r *http.Request) (string, error) {
	moves, err := parseMoves(r.PostForm["move"])
	if err == nil && r.PostFormValue("all") != "" {
		var layout *rebalance.Layout
		if layout, err = rebalance.Read(r.Context(), k.Client); err == nil {
			moves, err = (&planPage{form: form{Values: r.URL.Query()}}).plan(r.Context(), k, layout)
		}
	}
	if err != nil {
		return "", err
	}
	if len(moves) == 0 {
		return "", invalid("There are no partitions to move.")
	}
	replicas := map[client.TopicPartition][]int32{}
	for _, m := range moves {
		replicas[client.TopicPartition{Topic: m.Topic, Partition: m.Partition}] = m.To
	}
	if err := k.limitMoves(r, replicas); err != nil {
		return "", err
	}
	failed, err := rebalance.Start(r.Context(), k.Client, moves, r.PostFormValue("balance") != "")
	if err != nil {
		return "", err
	}
	for _, p := range client.SortedPartitions(failed) {
		return "", partitionError(p, failed[p])
	}
	return "/brokers?done=moving", nil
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
