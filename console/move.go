package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
)

// placement says on which brokers the replicas of a partition are, the preferred leader first, and
// where they will be.
type placement struct {
	client.TopicPartition
	Before, After []int32
	Size          int64 // bytes to copy
}

// Field is what the form to move the partition sends: topic/partition/brokers.
func (m placement) Field() string {
	return fmt.Sprintf("%s/%d/%s", m.Topic, m.Partition, strings.ReplaceAll(ids(m.After), " ", ""))
}

// planPage shows which partitions move to which brokers, before the user moves them.
type planPage struct {
	form
	Brokers []brokerChoice
	Rows    []placement
	Size    int64 // bytes to copy
	Further bool  // more partitions have to move later
	Stay    int   // partitions that need more brokers than run
	Limit   string
	Single  bool // the plan is for a single partition
	Balance []*balance
}

type brokerChoice struct {
	ID     int32
	Rack   string
	Chosen bool
}

// showPlan plans how to spread a partition, those of a topic, or all of them over some brokers.
func showPlan(k *cluster, r *http.Request, f form) (*page, error) {
	metadata, err := k.admin.Metadata(r.Context())
	if err != nil {
		return nil, err
	}
	typed := r.URL.Query()
	p := &planPage{form: form{typed, f.Problem}, Limit: f.Value("limit"), Single: typed.Get("partition") != ""}
	shown := &page{Template: "move", Title: "Move partitions", Section: "brokers", Data: p}
	_, sizes := readDisks(r.Context(), k.ReadClusterState(r.Context(), &metadata))
	if err := p.plan(metadata, typed, sizes); err != nil {
		if p.Problem == "" { // or the reason why the move has failed, which matters more
			p.Problem = err.Error()
		}
		shown.Status = http.StatusUnprocessableEntity
	}
	p.Balance = weighBrokers(metadata.Brokers.NodeIDs(), metadata, sizes, p.Rows)
	return shown, nil
}

// plan adds the moves that a form asks for.
func (p *planPage) plan(m kadm.Metadata, typed url.Values, sizes map[client.Replica]int64) error {
	brokers := p.chooseBrokers(m, typed["broker"])
	partitions, replicas, err := choosePartitions(m, typed)
	if err != nil {
		return err
	}
	if replicas == 0 && len(brokers) == len(m.Brokers) {
		all := len(partitions)
		partitions = slices.DeleteFunc(partitions, func(partition kadm.PartitionDetail) bool {
			return len(partition.Replicas) > len(brokers)
		})
		p.Stay = all - len(partitions)
	}
	if err := checkBrokers(partitions, replicas, len(brokers)); err != nil {
		return err
	}
	plan := newSpreader(brokers)
	if p.Single && len(partitions) == 1 {
		plan.countOthers(m, partitions[0])
		if err := plan.chooseFirst(typed.Get("leader")); err != nil {
			return err
		}
	}
	p.Rows, p.Further = plan.spread(partitions, replicas)
	for i := range p.Rows {
		row := &p.Rows[i]
		size := int64(0)
		for _, id := range row.Before {
			size = max(size, sizes[client.Replica{TopicPartition: row.TopicPartition, Broker: id}])
		}
		row.Size = size * int64(len(removeIDs(row.After, row.Before)))
		p.Size += row.Size
	}
	return nil
}

// chooseBrokers returns the brokers that a form names, all if it names none.
func (p *planPage) chooseBrokers(m kadm.Metadata, wanted []string) (brokers []kadm.BrokerDetail) {
	for _, detail := range m.Brokers {
		choice := brokerChoice{ID: detail.NodeID,
			Chosen: len(wanted) == 0 || slices.Contains(wanted, strconv.Itoa(int(detail.NodeID)))}
		if detail.Rack != nil {
			choice.Rack = *detail.Rack
		}
		if choice.Chosen {
			brokers = append(brokers, detail)
		}
		p.Brokers = append(p.Brokers, choice)
	}
	return brokers
}

// choosePartitions returns the partitions that a form selects, and how many replicas they get. 0
// means as many as before.
func choosePartitions(m kadm.Metadata, typed url.Values) (all []kadm.PartitionDetail, replicas int, err error) {
	if text := strings.TrimSpace(typed.Get("replicas")); text != "" {
		replicas, err = strconv.Atoi(text)
		if err != nil || replicas < 1 {
			return nil, 0, invalid("The number of replicas must be 1 or more.")
		}
	}
	name := strings.TrimSpace(typed.Get("topic"))
	only, err := parsePartition(strings.TrimSpace(typed.Get("partition")))
	if err == nil && only >= 0 && name == "" {
		err = invalid("Type the topic of partition %d.", only)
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
		return nil, 0, notFound("There is no topic %s.", safe(name))
	}
	return all, replicas, nil
}

// checkBrokers returns an error if a partition needs more brokers for its replicas than there are.
func checkBrokers(all []kadm.PartitionDetail, replicas, brokers int) error {
	for _, p := range all {
		if need := cmp.Or(replicas, len(p.Replicas)); need > brokers {
			return invalid("Partition %d of topic %s needs %d brokers for its replicas. Choose more brokers, "+
				"or fewer replicas.", p.Partition, p.Topic, need)
		}
	}
	return nil
}

// spreader plans where replicas go. It moves no more than is needed.
type spreader struct {
	racks  map[int32]string
	stores map[int32]int // replicas by broker
	leads  map[int32]int // preferred leaders by broker
	after  [][]int32
	first  int32 // the preferred leader that the user has chosen, or -1
}

func newSpreader(brokers []kadm.BrokerDetail) *spreader {
	s := &spreader{racks: map[int32]string{}, stores: map[int32]int{}, leads: map[int32]int{}, first: -1}
	for _, b := range brokers {
		s.racks[b.NodeID] = strconv.Itoa(int(b.NodeID)) // without racks, each broker is on its own
		if b.Rack != nil {
			s.racks[b.NodeID] = "rack " + *b.Rack
		}
		s.stores[b.NodeID] = 0
	}
	return s
}

// countOthers counts the replicas of all partitions that do not move.
func (s *spreader) countOthers(m kadm.Metadata, moved kadm.PartitionDetail) {
	for _, t := range m.Topics {
		for number, p := range t.Partitions {
			if t.Topic == moved.Topic && number == moved.Partition {
				continue
			}
			for _, id := range p.Replicas {
				if _, ok := s.stores[id]; ok {
					s.stores[id]++
				}
			}
			if _, ok := s.stores[p.Leader]; ok {
				s.leads[p.Leader]++
			}
		}
	}
}

// chooseFirst reads the preferred leader that a user has chosen, if any.
func (s *spreader) chooseFirst(typed string) error {
	if typed == "" {
		return nil
	}
	id, err := strconv.ParseInt(typed, 10, 32)
	if _, ok := s.stores[int32(id)]; err != nil || !ok {
		return invalid("The partition does not go to broker %s, so that broker cannot lead it.", safe(typed))
	}
	s.first = int32(id)
	return nil
}

// spread plans the replicas of partitions, so that each broker stores and leads about the same
// number, and the replicas of a partition are in different racks if possible. further reports that
// more partitions have to move than one plan has.
func (s *spreader) spread(all []kadm.PartitionDetail, replicas int) (moves []placement, further bool) {
	for _, p := range all {
		var kept []int32
		for _, id := range p.Replicas {
			if _, ok := s.racks[id]; ok && len(kept) < cmp.Or(replicas, len(p.Replicas)) {
				kept = append(kept, id)
				s.stores[id]++
			}
		}
		s.after = append(s.after, kept)
	}
	for i, p := range all {
		for len(s.after[i]) < cmp.Or(replicas, len(p.Replicas)) {
			s.addReplica(i)
		}
	}
	for range 2 * listLength {
		if !s.evenOut() {
			break
		}
	}
	for i, p := range all {
		if s.first >= 0 {
			s.moveToFront(i)
		}
		if slices.Equal(s.after[i], p.Replicas) {
			s.leads[p.Replicas[0]]++
		}
	}
	for i, p := range all {
		if slices.Equal(s.after[i], p.Replicas) {
			continue
		}
		if len(moves) == listLength {
			return moves, true
		}
		if s.first < 0 {
			s.chooseLeader(i)
		}
		moves = append(moves, placement{TopicPartition: client.TopicPartition{Topic: p.Topic, Partition: p.Partition},
			Before: p.Replicas, After: s.after[i]})
	}
	return moves, false
}

// addReplica adds the broker that stores the fewest replicas, in a new rack if there is one.
func (s *spreader) addReplica(i int) {
	best := int32(-1)
	for _, id := range slices.Sorted(maps.Keys(s.racks)) {
		if slices.Contains(s.after[i], id) {
			continue
		}
		if best < 0 || cmp.Or(cmp.Compare(s.inRack(i, id), s.inRack(i, best)), s.stores[id]-s.stores[best]) < 0 {
			best = id
		}
	}
	s.after[i] = append(s.after[i], best)
	s.stores[best]++
}

// inRack counts the replicas of a partition in the rack of a broker, without those of the broker.
func (s *spreader) inRack(i int, broker int32) (n int) {
	for _, id := range s.after[i] {
		if id != broker && s.racks[id] == s.racks[broker] {
			n++
		}
	}
	return n
}

// evenOut moves one replica from a broker with many to a broker with few. It reports whether it has
// found one.
func (s *spreader) evenOut() bool {
	order := slices.Sorted(maps.Keys(s.stores))
	slices.SortStableFunc(order, func(a, b int32) int { return s.stores[a] - s.stores[b] })
	for _, full := range slices.Backward(order) {
		for _, free := range order {
			if s.stores[full]-s.stores[free] < 2 {
				break
			}
			for i, replicas := range s.after {
				at := slices.Index(replicas, full)
				if at < 0 || slices.Contains(replicas, free) {
					continue
				}
				crowded := s.inRack(i, full)
				replicas[at] = free
				if s.inRack(i, free) > crowded {
					replicas[at] = full
					continue
				}
				s.stores[full]--
				s.stores[free]++
				return true
			}
		}
	}
	return false
}

// moveToFront makes the chosen broker the preferred leader. It replaces the last replica if the
// broker has none.
func (s *spreader) moveToFront(i int) {
	replicas := s.after[i]
	at := slices.Index(replicas, s.first)
	if at < 0 {
		at = len(replicas) - 1
	}
	s.after[i] = slices.Concat([]int32{s.first}, replicas[:at], replicas[at+1:])
}

// chooseLeader puts the broker that leads the fewest partitions first.
func (s *spreader) chooseLeader(i int) {
	replicas := s.after[i]
	first := 0
	for at, id := range replicas {
		if s.leads[id] < s.leads[replicas[first]] {
			first = at
		}
	}
	replicas[0], replicas[first] = replicas[first], replicas[0]
	s.leads[replicas[0]]++
}

// movePartitions begins to move partitions as showPlan has shown.
func movePartitions(k *cluster, r *http.Request) (string, error) {
	replicas := map[client.TopicPartition][]int32{}
	for _, field := range r.PostForm["move"] {
		parts := strings.Split(field, "/")
		if len(parts) != 3 {
			return "", invalid("%s is not a topic, a partition and brokers.", safe(field))
		}
		partition, err := parsePartition(parts[1])
		if err != nil {
			return "", err
		}
		p := client.TopicPartition{Topic: parts[0], Partition: partition}
		for text := range strings.SplitSeq(parts[2], ",") {
			id, err := strconv.ParseInt(text, 10, 32)
			if err != nil {
				return "", invalid("%s is not the id of a broker.", safe(text))
			}
			replicas[p] = append(replicas[p], int32(id))
		}
	}
	if len(replicas) == 0 {
		return "", invalid("There are no partitions to move.")
	}
	if err := k.limitMoves(r, replicas); err != nil {
		return "", err
	}
	failed, err := k.Reassign(r.Context(), replicas, false)
	if err != nil {
		return "", err
	}
	for _, p := range client.SortedPartitions(failed) {
		return "", partitionError(p, failed[p])
	}
	return "/brokers?done=moving", nil
}
