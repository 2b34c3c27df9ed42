package controller

import (
	"iter"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/internal/report/balance"
	"weir/protocol"
)

// BalanceConfig is the type of the resources that hold the intent of balancing, so that a new
// controller continues. As with VoteConfig, no request can read or change them. The resource
// without a name is the cluster; the others are named by topic id.
const BalanceConfig int8 = 101

// The keys of the cluster.
const (
	modeKey      = "mode"      // the default of cluster.balance
	cancelledKey = "cancelled" // when a client last cancelled a reassignment, in Unix milliseconds
	leavingKey   = "leaving."  // followed by the id of a broker that is being removed
	lostKey      = "lost."     // followed by a broker id; the value is the epoch in which it was lost
)

// The keys of a topic.
const (
	placedKey  = "placed"  // a partitionSet: a client chose their replicas
	ownKey     = "own"     // a partitionSet: Weir's own move runs, or its election is still to come
	surplusKey = "surplus" // a partitionSet: see hasSurplus
	movedKey   = "moved"   // Weir has moved partitions of this internal topic
)

const balanceSetting = "cluster.balance"

// IsPrivateConfig reports whether configs of a type hold Weir's own state, and are not settings.
func IsPrivateConfig(resourceType int8) bool {
	return slices.Contains([]int8{VoteConfig, BalanceConfig, HistoryConfig, RecoveryConfig, ResetConfig}, resourceType)
}

// DefaultBalance returns the records with which the node that bootstraps a cluster chooses the
// default of cluster.balance. A cluster that was set up for Kafka must not start to move data.
func DefaultBalance(cfg Config) []Record {
	s := cfg.Static
	forKafka := func(v config.Value) bool { return strings.HasPrefix(v.Name, "controller.quorum.") && s.IsSet(v.Name) }
	mode := balance.Auto
	switch {
	case s == nil:
		return nil
	case s.IsSet(balanceSetting):
		mode = balance.Mode(s.String(balanceSetting))
	case cfg.ContinuesKafka || s.IsSet("emulate.version") || s.ZooKeeper().Connect != "" ||
		slices.ContainsFunc(s.All(), forKafka):
		return nil
	}
	if mode == balance.Off {
		return nil
	}
	return []Record{balanceRecord("", modeKey, string(mode))}
}

// BalanceMode returns cluster.balance as it applies to a node.
func (m *configTable) BalanceMode(s *config.Static, node int32) balance.Mode {
	if l := m.Layers(s, node); l.Has(balanceSetting) {
		return balance.Mode(strings.TrimSpace(l.String(balanceSetting)))
	}
	if mode, ok := m.Config(BalanceConfig, "")[modeKey]; ok {
		return balance.Mode(mode)
	}
	return balance.Off
}

// Leaving returns the ids of the brokers that are being removed, in order. Some may be unregistered.
func (m *configTable) Leaving() (ids []int32) {
	for key := range m.Config(BalanceConfig, "") {
		if text, ok := strings.CutPrefix(key, leavingKey); ok {
			id, _ := strconv.ParseInt(text, 10, 32) // written by decimal
			ids = append(ids, int32(id))
		}
	}
	slices.Sort(ids)
	return ids
}

func (m *configTable) isLeaving(id int32) bool {
	return m.Config(BalanceConfig, "")[leavingKey+decimal(id)] != ""
}

// isLost reports whether a broker was recorded as down for too long, and has not returned.
func (m *configTable) isLost(b *Broker) bool {
	return b.Fenced && m.Config(BalanceConfig, "")[lostKey+decimal(b.ID)] == strconv.FormatInt(b.Epoch, 10)
}

// IsOwnMove reports whether a partition's reassignment is Weir's own, and not a client's.
func (m *configTable) IsOwnMove(t *Topic, partition int32) bool {
	return m.partitionsOf(t, ownKey).has(partition)
}

func (m *Image) hasOwnMoves() bool {
	for range m.markedPartitions(ownKey) {
		return true
	}
	return false
}

func (m *configTable) partitionsOf(t *Topic, key string) partitionSet {
	return partitionSet(m.Config(BalanceConfig, t.ID.String())[key])
}

// markedPartitions iterates over the partitions that have a key.
func (m *Image) markedPartitions(key string) iter.Seq2[*Topic, int32] {
	return func(yield func(*Topic, int32) bool) {
		for r, values := range m.configs.entriesFrom(Resource{Type: BalanceConfig}) {
			set := partitionSet(values[key])
			if r.Type != BalanceConfig || set == "" {
				continue
			}
			id, _ := protocol.ParseUUID(r.Name)
			t := m.TopicByID(id)
			if t == nil { // an earlier version has deleted the topic
				continue
			}
			for n := range int32(len(t.Partitions)) {
				if set.has(n) && !yield(t, n) {
					return
				}
			}
		}
	}
}

// balanceRecord sets a key, or removes it if the value is empty.
func balanceRecord(resource, key, value string) Record {
	rec := &ConfigRecord{ResourceType: BalanceConfig, ResourceName: resource, Name: key}
	if value != "" {
		rec.Value = &value
	}
	return rec
}

// partitionSet is a number in hexadecimal, whose bit n stands for partition n. It is empty for none.
type partitionSet string

func (s partitionSet) has(n int32) bool {
	at := len(s) - 1 - int(n/4)
	return at >= 0 && strings.IndexByte("0123456789abcdef", s[at])>>(n%4)&1 == 1
}

// marks collects the changes that a decision makes to the partition sets of topics.
type marks struct {
	image *Image
	order []markKey
	sets  map[markKey]*big.Int
}

type markKey struct {
	topic protocol.UUID
	key   string
}

func (k *marks) set(topic protocol.UUID, key string, partition int32, on bool) {
	at := markKey{topic, key}
	bits := k.sets[at]
	if bits == nil {
		bits, _ = new(big.Int).SetString("0"+k.stored(at), 16) // written by records
		if k.sets == nil {
			k.sets = map[markKey]*big.Int{}
		}
		k.sets[at] = bits
		k.order = append(k.order, at)
	}
	bit := uint(0)
	if on {
		bit = 1
	}
	bits.SetBit(bits, int(partition), bit)
}

func (k *marks) stored(at markKey) string {
	return k.image.Config(BalanceConfig, at.topic.String())[at.key]
}

// startOwn marks a move of Weir's own to the wanted replicas.
func (k *marks) startOwn(t *Topic, partition int32, want []int32) {
	p := t.Partitions[partition]
	isInSync := func(id int32) bool { return slices.Contains(p.ISR, id) }
	k.set(t.ID, ownKey, partition, true)
	k.set(t.ID, surplusKey, partition, p.isReassigning() && k.image.hasSurplus(t, partition) ||
		slices.ContainsFunc(exclude(p.Adding, want...), isInSync))
	if _, internal := InternalTopics[t.Name]; internal {
		k.set(t.ID, movedKey, 0, true)
	}
}

// endOwn removes the marks of an own move.
func (k *marks) endOwn(t *Topic, partition int32) {
	k.set(t.ID, ownKey, partition, false)
	k.set(t.ID, surplusKey, partition, false)
}

// records returns the records of the sets that have changed.
func (k *marks) records() (records []Record) {
	for _, at := range k.order {
		if text := strings.TrimPrefix(k.sets[at].Text(16), "0"); text != k.stored(at) {
			records = append(records, balanceRecord(at.topic.String(), at.key, text))
		}
	}
	return records
}
