package txn

import (
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// DescribeTransaction replies with a *kmsg.DescribeTransactionsResponseTransactionState. While
// markers are written, it lists only the partitions without a marker.
func (m *Machine) DescribeTransaction(
	now int64, to coordinator.Token, id string,
) coordinator.Effects {
	step := m.startStep(now)
	step.effects.Report = true
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID = id
	step.reply(to, &out)
	t := m.txns[id]
	switch {
	case id == "":
		out.ErrorCode = int16(protocol.InvalidRequest)
		return step.effects
	case t == nil:
		out.ErrorCode = int16(protocol.TransactionalIDNotFound)
		return step.effects
	}
	out.State = t.state.String()
	out.TimeoutMillis = t.timeoutMs
	out.StartTimestamp = t.startedAt
	out.ProducerID, out.ProducerEpoch = t.producerID, t.epoch
	for i, p := range t.partitions {
		if t.state.isPreparing() && (len(t.marks) == 0 || t.marks[i].done) {
			continue
		}
		if n := len(out.Topics); n == 0 || out.Topics[n-1].Topic != p.topic {
			of := i
			for of < len(t.partitions) && t.partitions[of].topic == p.topic {
				of++
			}
			out.Topics = append(out.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{
				Topic:      p.topic,
				Partitions: make([]int32, 0, of-i),
			})
		}
		topic := &out.Topics[len(out.Topics)-1]
		topic.Partitions = append(topic.Partitions, p.number)
	}
	return step.effects
}

// Filter holds the conditions of a ListTransactions request. It is used in all partitions of the
// topic.
type Filter struct {
	producers     map[int64]bool // all if empty
	anyState      bool           // state
	states        [len(stateNames)]bool
	minDurationMs int64 // minimum duration in milliseconds; -1 for all
	pattern       *regexp.Regexp

	// Unknown has the state names of the request that do not exist.
	Unknown []string
}

// NewFilter builds a filter from a request. The code is INVALID_REGULAR_EXPRESSION or NONE. Like in
// Kafka, the pattern has the syntax of RE2.
func NewFilter(r *kmsg.ListTransactionsRequest) (*Filter, protocol.Code) {
	f := &Filter{anyState: len(r.StateFilters) == 0, minDurationMs: -1}
	unknown := make(map[string]bool)
	for _, name := range r.StateFilters {
		if i := slices.Index(stateNames[:], name); i >= 0 {
			f.states[i] = true
		} else if !unknown[name] {
			unknown[name] = true
			f.Unknown = append(f.Unknown, name)
		}
	}
	if len(r.ProducerIDFilters) > 0 {
		f.producers = make(map[int64]bool, len(r.ProducerIDFilters))
		for _, id := range r.ProducerIDFilters {
			f.producers[id] = true
		}
	}
	if r.Version >= 1 {
		f.minDurationMs = r.DurationFilterMillis
	}
	if p := r.TransactionalIDPattern; r.Version >= 2 && p != nil && *p != "" {
		// Compile the pattern alone first. An invalid pattern could become valid inside the group.
		if _, err := regexp.Compile(*p); err != nil {
			return nil, protocol.InvalidRegularExpression
		}
		var err error
		if f.pattern, err = regexp.Compile(`\A(?:` + *p + `)\z`); err != nil {
			return nil, protocol.InvalidRegularExpression
		}
	}
	return f, protocol.None
}

func (f *Filter) matches(t *txn, now int64) bool {
	switch {
	case len(f.producers) > 0 && !f.producers[t.producerID]:
		return false
	case !f.anyState && !f.states[t.state]:
		return false
	// Without a transaction the start is -1, as in Kafka.
	case f.minDurationMs >= 0 && now-t.startedAt <= f.minDurationMs:
		return false
	}
	return f.pattern == nil || f.pattern.MatchString(t.id)
}

// ListTransactions replies with a []kmsg.ListTransactionsResponseTransactionState, sorted by
// transactional id.
func (m *Machine) ListTransactions(now int64, to coordinator.Token, f *Filter) coordinator.Effects {
	s := m.startStep(now)
	s.effects.Report = true
	list := []kmsg.ListTransactionsResponseTransactionState{}
	for _, id := range m.sortedIDs(func(t *txn) bool { return f.matches(t, now) }) {
		t := m.txns[id]
		x := kmsg.NewListTransactionsResponseTransactionState()
		x.TransactionalID = t.id
		x.ProducerID = t.producerID
		x.TransactionState = t.state.String()
		list = append(list, x)
	}
	s.reply(to, list)
	return s.effects
}
