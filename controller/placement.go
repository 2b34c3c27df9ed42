package controller

import (
	"cmp"
	"slices"
	"strconv"

	"weir/protocol"
)

// placer spreads replicas over racks and brokers, as Kafka's StripedReplicaPlacer does. Racks take
// turns, and so do the brokers of a rack. Each partition starts with the next rack and broker, and
// unfenced brokers are used first. A placer serves one request.
type placer struct {
	rand     Rand
	racks    []*rack
	brokers  int
	unfenced int
	epoch    int // partitions placed since the last shuffle
	offset   int // the first rack of the next partition
	// healthy leaves out brokers that have hung or full disks, are lost or are being removed; nil if
	// there are none. Such a broker gets replicas only if the replication factor needs it.
	healthy *placer
}

type rack struct {
	fenced, unfenced ring
}

// ring returns the brokers of a rack in turn. For each partition (an epoch) it starts one broker
// further.
type ring struct {
	ids    []int32
	epoch  int
	index  int // brokers returned in this epoch
	offset int // where this epoch started
}

func newPlacer(in Input) *placer {
	p := newPlacerOf(in.Image.brokers, in.Rand)
	avoided := func(b *Broker) bool {
		return in.sick.rejectsReplicas(b) || in.links.isIsolated(b.ID) || in.Image.isLeaving(b.ID) || in.Image.isLost(b)
	}
	if slices.ContainsFunc(in.Image.brokers, avoided) {
		p.healthy = newPlacerOf(slices.DeleteFunc(slices.Clone(in.Image.brokers), avoided), in.Rand)
	}
	return p
}

func newPlacerOf(brokers []*Broker, rand Rand) *placer {
	p := &placer{rand: rand}
	byName := map[string]*rack{}
	for _, b := range brokers {
		// A broker that is already down does get replicas, because it will come back.
		if b.ShuttingDown && !b.Fenced || !b.acceptsReplicas() {
			continue
		}
		r := byName[b.Rack]
		if r == nil {
			r = &rack{}
			byName[b.Rack] = r
			p.racks = append(p.racks, r)
		}
		p.brokers++
		if b.Fenced {
			r.fenced.ids = append(r.fenced.ids, b.ID)
		} else {
			r.unfenced.ids = append(r.unfenced.ids, b.ID)
			p.unfenced++
		}
	}
	for _, r := range p.racks {
		r.fenced.startRandomly(rand)
		r.unfenced.startRandomly(rand)
	}
	shuffle(rand, p.racks)
	return p
}

// checkFactor returns why a replication factor is impossible, if it is.
func (p *placer) checkFactor(factor int) string {
	switch {
	case factor <= 0:
		return "Invalid replication factor " + strconv.Itoa(factor) +
			": the replication factor must be positive."
	case p.unfenced == 0:
		return "All brokers are currently fenced, or have all their log directories cordoned."
	case factor > p.brokers:
		return "The target replication factor of " + strconv.Itoa(factor) +
			" cannot be reached because only " + strconv.Itoa(p.brokers) +
			" broker(s) are registered or some brokers have all their log directories cordoned."
	}
	return ""
}

// placePartition returns the replicas of the next partition. Call check first.
func (p *placer) placePartition(factor int) []int32 {
	if p.healthy != nil && p.healthy.checkFactor(factor) == "" {
		return p.healthy.placePartition(factor)
	}
	if p.epoch == p.unfenced && p.unfenced > 1 {
		shuffle(p.rand, p.racks)
		for _, r := range p.racks {
			r.fenced.shuffle(p.rand)
			r.unfenced.shuffle(p.rand)
		}
		p.epoch = 0
	}
	if p.offset == len(p.racks) {
		p.offset = 0
	}
	replicas := make([]int32, 0, factor)
	first := p.offset
	for {
		if id, ok := p.racks[first].unfenced.nextBroker(p.epoch); ok {
			replicas = append(replicas, id)
			break
		}
		first = (first + 1) % len(p.racks)
	}
	for at := p.offset; len(replicas) < factor; at = (at + 1) % len(p.racks) {
		if at == first {
			first = -1 // its turn was used for the leader; it rejoins in the next round
			continue
		}
		if id, ok := p.racks[at].nextBroker(p.epoch); ok {
			replicas = append(replicas, id)
		}
	}
	p.epoch++
	p.offset++
	return replicas
}

func (r *rack) nextBroker(epoch int) (int32, bool) {
	if id, ok := r.unfenced.nextBroker(epoch); ok {
		return id, true
	}
	return r.fenced.nextBroker(epoch)
}

func (r *ring) startRandomly(rand Rand) {
	r.epoch = -1
	r.shuffle(rand)
	if len(r.ids) > 0 {
		r.offset = randomBelow(rand, len(r.ids))
	}
}

func (r *ring) shuffle(rand Rand) {
	shuffle(rand, r.ids)
	r.epoch = -1
	r.index = 0
}

// nextBroker returns a broker. It returns each broker once in an epoch.
func (r *ring) nextBroker(epoch int) (int32, bool) {
	if len(r.ids) == 0 {
		return 0, false
	}
	if r.epoch != epoch {
		if r.epoch >= 0 {
			r.offset = (r.offset + 1) % len(r.ids)
		}
		r.epoch = epoch
		r.index = 0
	}
	if r.index >= len(r.ids) {
		return 0, false
	}
	id := r.ids[(r.index+r.offset)%len(r.ids)]
	r.index++
	return id, true
}

func randomBelow(rand Rand, n int) int { return int(rand.Uint64() % uint64(n)) }

func shuffle[T any](rand Rand, s []T) {
	for i := len(s) - 1; i > 0; i-- {
		j := randomBelow(rand, i+1)
		s[i], s[j] = s[j], s[i]
	}
}

// activeOf returns the replicas that can be in the ISR from the start.
func (m *brokerTable) activeOf(replicas []int32) []int32 {
	if !slices.ContainsFunc(replicas, func(r int32) bool { return !m.Active(r) }) {
		return replicas
	}
	var active []int32
	for _, r := range replicas {
		if m.Active(r) {
			active = append(active, r)
		}
	}
	return active
}

// newPartition returns the record of a partition with these replicas, at least one of which is
// active.
func (m *brokerTable) newPartition(
	topic protocol.UUID, id int32, replicas, isr []int32,
) *PartitionRecord {
	return &PartitionRecord{
		PartitionID: id,
		TopicID:     topic,
		Replicas:    replicas,
		ISR:         isr,
		Leader:      isr[0],
		Directories: m.defaultDirs(replicas),
	}
}

// checkAssignment validates the replicas that a user chose for a partition. factor is the
// replication factor of the earlier partitions, or 0 for the first one.
func (m *brokerTable) checkAssignment(replicas []int32, factor int) outcome {
	bad := func(why string) outcome {
		return outcome{
			protocol.InvalidReplicaAssignment, "The manual partition assignment includes " + why,
		}
	}
	if len(replicas) == 0 {
		return bad("an empty replica list.")
	}
	sorted := slices.SortedFunc(slices.Values(replicas), cmp.Compare[int32])
	for i, r := range sorted {
		switch id := strconv.Itoa(int(r)); {
		case m.Broker(r) == nil:
			return bad("broker " + id + ", but no such broker is registered.")
		case !m.Broker(r).acceptsReplicas():
			return bad("broker " + id + ", but all its log directories are cordoned.")
		case i > 0 && sorted[i-1] == r:
			return bad("the broker " + id + " more than once.")
		}
	}
	if factor > 0 && len(replicas) != factor {
		return bad("a partition with " + strconv.Itoa(len(replicas)) +
			" replica(s), but this is not consistent with previous partitions, which have " +
			strconv.Itoa(factor) + " replica(s).")
	}
	return outcome{}
}
