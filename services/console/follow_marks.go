package console

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/fetch"
)

// unknownOutcome marks an uncommitted row whose record was removed before its transaction's outcome was read.
const unknownOutcome = "outcome unknown"

// rowID identifies a row of a topic's page.
type rowID struct {
	partition int32
	offset    int64
}

func (id rowID) String() string { return fmt.Sprintf("%d-%d", id.partition, id.offset) }

// liveMarks follows the rows that a live page has marked as uncommitted, until the last stable offset passes them.
type liveMarks struct {
	open    []rowID           // the newest last; no more than the page keeps
	stable  []*cursor         // over the rows that the last stable offset has passed in this round
	changed map[string]string // see followedNews.Marks
}

// parseLiveMarks reads the ids of rows, separated by spaces.
func parseLiveMarks(text string) (m liveMarks) {
	for field := range strings.FieldsSeq(text) {
		var id rowID
		if _, err := fmt.Sscanf(field, "%d-%d", &id.partition, &id.offset); err == nil && len(m.open) < followingRows {
			m.open = append(m.open, id)
		}
	}
	return m
}

func (m *liveMarks) add(rows []row) {
	for _, r := range rows {
		if r.State == fetch.Uncommitted {
			m.open = append(m.open, rowID{r.Partition, r.Offset})
		}
	}
	m.open = m.open[max(len(m.open)-followingRows, 0):]
}

// settle gives the selected rows their last mark.
func (m *liveMarks) settle(mark string, selects func(rowID) bool) {
	m.open = slices.DeleteFunc(m.open, func(id rowID) bool {
		if !selects(id) {
			return false
		}
		if m.changed == nil {
			m.changed = map[string]string{}
		}
		m.changed[id.String()] = mark
		return true
	})
}

// forget gives up the rows whose records no longer exist.
func (m *liveMarks) forget(selects func(rowID) bool) { m.settle(unknownOutcome, selects) }

// noteBounds selects the rows of a partition that the next update reads again.
func (m *liveMarks) noteBounds(partition int32, b fetch.Bounds) {
	m.forget(func(id rowID) bool { return id.partition == partition && id.offset < b.Start })
	from, to := b.Stable, int64(0)
	for _, id := range m.open {
		if id.partition == partition && id.offset < b.Stable {
			from, to = min(from, id.offset), max(to, id.offset+1)
		}
	}
	if from < to {
		m.stable = append(m.stable, &cursor{partition: partition, end: to, begun: from, next: from, chunk: followingChunk})
	}
}

// update reads the rows whose transactions have ended, and returns the marks that have changed since the last call.
// Rows that the scan does not reach wait for the next round.
func (m *liveMarks) update(ctx context.Context, work *scan) (changed map[string]string) {
	unread := map[rowID]bool{}
	for _, id := range m.open {
		unread[id] = true
	}
	work.cursors, work.limit = m.stable, followingRows
	work.match = func(r *kgo.Record) bool { return unread[rowID{r.Partition, r.Offset}] }
	rows, _, _ := work.run(ctx) // fails only when the stream ends
	for _, r := range rows {
		read := rowID{r.Partition, r.Offset}
		if delete(unread, read); r.State != fetch.Uncommitted {
			m.settle(r.State.String(), func(id rowID) bool { return id == read })
		}
	}
	for _, c := range m.stable { // compaction removes records
		m.forget(func(id rowID) bool { return id.partition == c.partition && id.offset < c.resume(false) && unread[id] })
	}
	changed, m.changed, m.stable = m.changed, nil, nil
	return changed
}
