package machinetest

import (
	"bytes"
	"testing"

	"weir/broker/internal/coordinator"
)

// Entry is a record in a Log, or the marker that ends a transaction.
type Entry struct {
	At     coordinator.Position
	Record coordinator.Record
	Marker bool
	Commit bool // of a Marker
}

// Log is the log of a coordinator's partition, in memory.
type Log []Entry

// Replay hands the whole log to a machine, as a load does.
func (l Log) Replay(t testing.TB, m coordinator.Machine) {
	t.Helper()
	for _, e := range l {
		if e.Marker {
			m.ReplayMarker(e.At, e.Commit)
		} else if err := m.Replay(e.At, e.Record); err != nil {
			t.Fatalf("replay of the log: %v", err)
		}
	}
}

// Append adds a record of the machine m, replays it in m, as the runtime does, and returns the copy
// in the log.
func (l *Log) Append(
	tb testing.TB, m coordinator.Machine, at coordinator.Position, r coordinator.Record,
) coordinator.Record {
	tb.Helper()
	r = coordinator.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	*l = append(*l, Entry{At: at, Record: r})
	// The machine must not keep slices of a replayed record, so they are overwritten afterwards.
	lent := coordinator.Record{Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	if err := m.Replay(at, lent); err != nil {
		tb.Fatalf("replay of %x %x: %v", r.Key, r.Value, err)
	}
	for _, b := range [][]byte{lent.Key, lent.Value} {
		for i := range b {
			b[i] = 0xaa
		}
	}
	return r
}

// Compact keeps the last record of each key, as the log cleaner does. It stops at the first
// transaction that has not ended, and drops the records of aborted ones. Tombstones are dropped on
// request.
func (l Log) Compact(dropTombstones bool) Log {
	const committed, aborted = 1, 2
	ended := make([]int8, len(l))
	open := map[int64][]int{} // records by producer
	for i, e := range l {
		switch {
		case e.Marker:
			for _, j := range open[e.At.ProducerID] {
				ended[j] = aborted
				if e.Commit {
					ended[j] = committed
				}
			}
			delete(open, e.At.ProducerID)
		case e.At.ProducerID != -1:
			open[e.At.ProducerID] = append(open[e.At.ProducerID], i)
		default:
			ended[i] = committed
		}
	}
	clean := len(l)
	for _, records := range open {
		clean = min(clean, records[0])
	}
	last := map[string]int{}
	for i, e := range l[:clean] {
		if !e.Marker && ended[i] == committed {
			last[string(e.Record.Key)] = i
		}
	}
	var out Log
	for i, e := range l {
		if i < clean && !e.Marker &&
			(ended[i] != committed || last[string(e.Record.Key)] != i || dropTombstones &&
				e.Record.Value == nil) {
			continue
		}
		out = append(out, e)
	}
	return out
}

// CheckReplay fails the test unless fresh machines that replay the log, as it is and compacted,
// have the state live. replay loads a log and describes the state that must survive.
func (l Log) CheckReplay(t testing.TB, live string, replay func(Log) string) {
	t.Helper()
	for _, c := range []struct {
		what string
		log  Log
	}{{"", l}, {" after compaction", l.Compact(false)},
		{" after compaction without tombstones", l.Compact(true)}} {
		if got := replay(c.log); got != live {
			t.Fatalf("replayed%s:\n%s\nlive:\n%s", c.what, got, live)
		}
	}
}
