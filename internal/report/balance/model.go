package balance

import (
	"cmp"
	"slices"
)

// model is the cluster while it is planned. Brokers and racks are indexes here, not ids and names.
type model struct {
	goals      Goals
	automatic  bool
	limit      float64 // the share of a disk that moves may fill
	brokers    []broker
	open       []int32 // the brokers that take replicas
	topics     []topic
	partitions []partition
	replicas   []int32 // by broker
	together   []int32 // for each pair of brokers, the partitions that both have
	changes    int
	overShare  int // moves that evenReplicas has taken from topics beyond their share
	misfits    int // moves of goal 4 that were rejected for lack of space
	searches   int // how often passReplicaAlong may still search
	stuck      []Stuck
	scratch    [2][]*partition // for selectFrom
}

type broker struct {
	Broker
	rack  int
	bytes int64 // of its replicas
	disks []*disk
	byDir []*disk
}

type topic struct {
	*Topic
	partitions []partition
	replicas   []int32 // by broker
	total      int     // of replicas
	copies     int     // replicas that the plan adds
}

// partition has the fields that the searches read side by side, because cache misses dominate their time.
type partition struct {
	now      []int32
	inline   [6]int32 // holds now and was, unless they are longer
	ofTopic  []int32  // topic.replicas
	topic    *topic
	Size     int64
	id       int32
	fixed    bool // it is never changed
	Placed   bool
	abandons bool // it has abandoned replicas, or some in bad directories
	was      []int32
	reason   Reason
	added    map[int32]*disk // of new replicas on brokers with several disks
	*Partition
}

// none stands for no broker.
const none int32 = -1

func newModel(c Cluster, goals Goals) *model {
	m := &model{goals: goals, topics: make([]topic, len(c.Topics)), automatic: c.Automatic,
		limit: float64(cmp.Or(c.DiskPercent, DefaultDiskPercent)) / 100}
	index := map[int32]int32{}
	racks := map[string]int{}
	add := func(b Broker) int32 {
		if _, known := racks[b.Rack]; !known {
			racks[b.Rack] = len(racks)
		}
		index[b.ID] = int32(len(m.brokers))
		if b.State == Open {
			m.open = append(m.open, index[b.ID])
		}
		m.brokers = append(m.brokers, broker{Broker: b, rack: racks[b.Rack]})
		m.brokers[index[b.ID]].findDisks(c.SeparateDisks)
		return index[b.ID]
	}
	for _, b := range c.Brokers {
		add(b)
	}
	partitions := 0
	for _, t := range c.Topics {
		partitions += len(t.Partitions)
	}
	m.partitions = make([]partition, 0, partitions)
	for i := range c.Topics {
		t := &m.topics[i]
		t.Topic = &c.Topics[i]
		for n := range t.Partitions {
			p := &t.Partitions[n]
			m.partitions = append(m.partitions, partition{
				Partition: p, topic: t, id: int32(n), fixed: t.Frozen || p.Moving || p.Offline,
				Size: p.Size, Placed: p.Placed || p.Unsized, abandons: p.Abandoned != nil,
			})
			added := &m.partitions[len(m.partitions)-1]
			all := added.inline[:0]
			for _, id := range p.Replicas {
				b, known := index[id]
				if !known {
					b = add(Broker{ID: id, State: Lost})
				}
				all = append(all, b)
			}
			for _, held := range p.Copies {
				added.abandons = added.abandons || held.Health == BadDir
				if b, known := index[held.Broker]; known {
					m.brokers[b].expect(p, held)
				}
			}
			all = append(all, all...)
			added.now, added.was = slices.Clip(all[:len(p.Replicas)]), slices.Clip(all[len(p.Replicas):])
		}
		t.partitions = m.partitions[len(m.partitions)-len(t.Partitions):]
	}
	m.count()
	return m
}

// count fills in the counts of a new model.
func (m *model) count() {
	n := len(m.brokers)
	m.replicas, m.together = make([]int32, n), make([]int32, n*n)
	byTopic := make([]int32, n*len(m.topics))
	for i := range m.topics {
		m.topics[i].replicas = byTopic[i*n : (i+1)*n]
	}
	for i := range m.partitions {
		p := &m.partitions[i]
		p.ofTopic = p.topic.replicas
		for at, b := range p.now {
			m.account(p, b, p.now[:at], 1)
		}
	}
}

// account adds the replica on b to the counts, or subtracts it if sign is -1. others are the
// partition's other replicas; b among them is ignored.
func (m *model) account(p *partition, b int32, others []int32, sign int32) {
	m.replicas[b] += sign
	p.topic.replicas[b] += sign
	p.topic.total += int(sign)
	if !slices.Contains(p.was, b) {
		p.topic.copies += int(sign)
	}
	m.brokers[b].bytes += int64(sign) * p.Size
	n := int32(len(m.brokers))
	for _, other := range others {
		if other != b {
			m.together[b*n+other] += sign
			m.together[other*n+b] += sign
		}
	}
}

// move moves a replica. It adds one if from is none, and drops one if to is none.
func (m *model) move(p *partition, from, to int32, why Reason) {
	var on *disk
	if to != none {
		on = m.diskFor(p, to)
	}
	m.moveOnto(p, from, to, on, why)
}

func (m *model) moveOnto(p *partition, from, to int32, on *disk, why Reason) {
	m.changes++
	p.noteReason(why)
	at := slices.Index(p.now, from)
	if from == none {
		at = len(p.now)
		p.now = append(p.now, to)
	} else {
		m.account(p, from, p.now, -1)
		m.store(p, from, m.diskOf(p, from), -p.Size)
	}
	if to == none {
		p.now = slices.Delete(p.now, at, at+1)
		return
	}
	p.now[at] = to
	m.account(p, to, p.now, 1)
	m.store(p, to, on, p.Size)
	if len(m.brokers[to].disks) > 1 && !m.holds(p, to) {
		if p.added == nil {
			p.added = map[int32]*disk{}
		}
		p.added[to] = on
	}
}

func (p *partition) noteReason(why Reason) {
	if p.reason == 0 || why < p.reason {
		p.reason = why
	}
}

func (p *partition) has(b int32) bool { return slices.Contains(p.now, b) }

// isFree reports whether moving a replica copies no more data than the plan does already.
func (p *partition) isFree(from, to int32) bool {
	return p.reason != 0 && (!slices.Contains(p.was, from) || slices.Contains(p.was, to))
}

// mayMove reports whether the plan may move a replica for one of the given goals, or has to move the
// partition anyway. It does not look at racks and disks. A lagging replica that was dropped does not return.
func (m *model) mayMove(p *partition, from, to int32, goals Goals) bool {
	return !p.fixed && !p.has(to) && p.has(from) && (m.goals >= goals && !p.Placed || p.isFree(from, to)) &&
		!m.hasFailed(p, to) && (p.reason == 0 || !slices.Contains(p.was, to) || m.healthOf(p, to) == InSync)
}

func (m *model) hasFailed(p *partition, b int32) bool {
	return p.abandons && (slices.Contains(p.Abandoned, m.brokers[b].ID) || m.healthOf(p, b) == BadDir)
}

// copyOn returns what b has reported of p, or nil.
func (m *model) copyOn(p *partition, b int32) *Copy {
	for i := range p.Copies {
		if p.Copies[i].Broker == m.brokers[b].ID {
			return &p.Copies[i]
		}
	}
	return nil
}

// healthOf returns the state of a replica. One that the plan adds counts as in sync.
func (m *model) healthOf(p *partition, b int32) Health {
	if state := m.brokers[b].State; state == Down || state == Lost {
		return Stopped
	}
	if held := m.copyOn(p, b); held != nil {
		return held.Health
	}
	return InSync
}

// live counts those of some replicas of p that are in sync or can catch up.
func (m *model) live(p *partition, replicas []int32) (n int) {
	for _, b := range replicas {
		if m.healthOf(p, b) <= Lagging && !m.hasFailed(p, b) {
			n++
		}
	}
	return n
}

// inRack counts the replicas of p in the rack of b, without the one on except, and without those
// that are about to be replaced. A broker without a rack may be in any, so it shares one with all others.
func (m *model) inRack(p *partition, b, except int32) (n int) {
	for _, other := range p.now {
		if o := &m.brokers[other]; other != except && o.State < Lost &&
			(o.rack == m.brokers[b].rack || o.Rack == "" || m.brokers[b].Rack == "") {
			n++
		}
	}
	return n
}

func (m *model) keepsRacks(p *partition, from, to int32) bool {
	return m.brokers[from].rack == m.brokers[to].rack || m.inRack(p, to, from) <= m.inRack(p, from, from)
}

// mayEven reports whether goal 4 may move a replica without harm to the higher goals.
func (m *model) mayEven(p *partition, from, to int32) bool {
	if !m.mayMove(p, from, to, All) || !m.keepsRacks(p, from, to) {
		return false
	}
	fits := m.takesOver(p, from, to)
	if !fits {
		m.misfits++
	}
	return fits
}

// maxMisfits bounds the time for which a plan blocks the controller. Among disks at their limits, each move
// makes room for a smaller replica, so that goal 4 would scan all replicas again for every few moves.
const maxMisfits = 1 << 20

// mayRescan reports whether goal 4 may repeat its search. Otherwise the next plan continues it.
func (m *model) mayRescan() bool { return m.misfits < maxMisfits }

// shared returns how many partitions b shares with the replicas of p, without the one on except.
func (m *model) shared(p *partition, b, except int32) (n int32) {
	for _, other := range p.now {
		if other != except {
			n += m.together[int(b)*len(m.brokers)+int(other)]
		}
	}
	return n
}

// moves returns the difference between the model and the cluster, in the order of Result.
func (m *model) moves() (moves []Move) {
	const manyLive = 4 // more live replicas make no difference
	var byRank [manyLive + 1][Leaders + 1][]*partition
	total := 0
	for i := range m.partitions {
		if p := &m.partitions[i]; !slices.Equal(p.was, p.now) {
			live := manyLive
			if p.reason <= ReplicationFactor {
				live = min(live, m.live(p, p.was))
			}
			byRank[live][p.reason] = append(byRank[live][p.reason], p)
			total++
		}
	}
	moves = slices.Grow(moves, total)
	for _, byReason := range byRank {
		for _, p := range slices.Concat(byReason[:]...) {
			moves = append(moves, m.moveOf(p))
		}
	}
	return moves
}

func (m *model) moveOf(p *partition) Move {
	move := Move{p.topic.Name, p.id, p.Replicas, make([]int32, len(p.now)), p.Size, p.reason, nil}
	for at, b := range p.now {
		move.To[at] = m.brokers[b].ID
		if d := p.added[b]; d != nil {
			if move.Dirs == nil {
				move.Dirs = map[int32]string{}
			}
			move.Dirs[move.To[at]] = d.open[int(p.id)%len(d.open)]
		}
	}
	return move
}
