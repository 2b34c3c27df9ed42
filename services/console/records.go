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
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/fetch"
	"weir/client/where"
	"weir/internal/report/permits"
)

// pageLength is how many records a page shows.
const pageLength = 50

// topicFrame is what the pages of a topic have in common.
type topicFrame struct {
	Topic      string
	Tab        string
	Partitions int
	Internal   bool
	Search     string // the query of the page with the records that the reader came from, or ""
}

// RecordsURL is the address of the records, with the reader's last search.
func (f topicFrame) RecordsURL() string {
	address := "/topics/" + f.Topic
	if f.Search != "" {
		address += "?" + f.Search
	}
	return address
}

// searchOf returns the query of a page with records, without what is only for one time.
func searchOf(v url.Values) string {
	v.Del("done")
	return v.Encode()
}

func frame(t kadm.TopicDetail, tab string) topicFrame {
	return topicFrame{Topic: t.Topic, Tab: tab, Partitions: len(t.Partitions), Internal: t.IsInternal}
}

type recordsPage struct {
	topicFrame
	Query    query
	Mistake  string  // in what the reader has typed
	Numbers  []int32 // of the partitions
	Rows     []row
	Hints    []string // about the conditions
	Omitted  []string // why partitions are missing
	Open     []string // the partitions with an open transaction
	Total    int64    // offsets of the topic
	Filtered bool
	More     string // the address of the next page, "" for none
	Count    string // the address that counts the other matches, or ""
	Stopped  bool   // the search has ended before the page was full
	Stop     string // the address that ends the search, "" if it does not go on by itself
	Looked   int64
	Left     int64 // offsets that the search has not reached
	Range    int64 // offsets that the whole search is for
	Reached  time.Time
	Live     bool   // new records appear at the top
	Write    string // the command to write a record
	Read     string // the command that shows new records
	Follow   string // the address that sends new records, or ""
	Position string // where Follow begins: see livePosition
	Findings findingsView
}

// Columns returns the fields that have a column.
func (p *recordsPage) Columns() []*where.Path { return p.Query.columns }

// HasDeadLetters reports whether a record of the page names the topic that it came from.
func (p *recordsPage) HasDeadLetters() bool {
	return slices.ContainsFunc(p.Rows, func(r row) bool { return r.isDeadLetter })
}

// Problem is why the first record that could not be decoded was not.
func (p *recordsPage) Problem() string {
	for _, r := range p.Rows {
		if problem := cmp.Or(r.Value.Problem, r.Key.Problem); problem != "" {
			return problem
		}
	}
	return ""
}

// Guess returns why the message type of some records that were listed or searched is uncertain, or "".
func (p *recordsPage) Guess() (warning string) {
	if p.Query.undecoded != nil {
		warning, _ = p.Query.undecoded.guess.Load().(string)
	}
	for _, r := range p.Rows {
		warning = cmp.Or(warning, r.Value.Guess, r.Key.Guess)
	}
	return warning
}

// File returns the address of a file with the records of all pages of the search.
func (p *recordsPage) File() string { return p.Query.addressOf(p.Topic, "file") }

// FirstPage returns the address at which the search has begun.
func (p *recordsPage) FirstPage() string { return p.Query.address(p.Topic) }

// LiveRows returns the number of rows that a live page keeps.
func (p *recordsPage) LiveRows() int { return followingRows }

// Matches returns the number of matches on this page and the earlier ones.
func (p *recordsPage) Matches() int64 { return p.Query.Found + int64(p.Found()) }

// isPartial reports whether the search has passed records without knowing whether they match.
func (p *recordsPage) isPartial() bool {
	return p.Query.Partial || p.Found() < len(p.Rows) || p.Query.undecoded.why() != ""
}

// IsLowerBound reports whether the topic can have more than Matches.
func (p *recordsPage) IsLowerBound() bool { return p.More != "" || p.Omitted != nil || p.isPartial() }

// IsLookedExact reports whether Looked is the number of records among which the matches were found. A full
// page has looked further than its last row, and the next page reads those records again.
func (p *recordsPage) IsLookedExact() bool {
	wasNeverFull := p.Query.Found < pageLength && !p.Query.Partial
	return wasNeverFull && (p.More == "" || p.Stopped)
}

// HasUnsaved reports whether the page shows records that the file leaves out.
func (p *recordsPage) HasUnsaved() bool {
	return slices.ContainsFunc(p.Rows, func(r row) bool { return r.State != fetch.Committed })
}

// Found returns the number of records of the page that match the query. The others are too large to
// search.
func (p *recordsPage) Found() (n int) {
	for _, r := range p.Rows {
		if !r.TooLarge {
			n++
		}
	}
	return n
}

// SkippedSize returns a size that all batches exceed which the page has not searched, or "" if there are none. The
// limit depends on the process's memory, and on whether a batch is compressed.
func (p *recordsPage) SkippedSize() string {
	least := 0
	for _, r := range p.Rows {
		if r.TooLarge {
			least = min(cmp.Or(least, r.limit), r.limit)
		}
	}
	if least == 0 {
		return ""
	}
	return size(least)
}

func (s *Console) records(k *cluster, r *http.Request) (*page, error) {
	ctx := r.Context()
	t, err := k.topic(ctx, r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	query, err := parseQuery(r.URL.Query(), time.Now())
	if err != nil {
		p := &recordsPage{topicFrame: frame(t, "records"), Query: query, Mistake: err.Error(),
			Numbers: slices.Sorted(maps.Keys(t.Partitions))}
		return &page{Template: "records", Title: t.Topic, Section: "topics", Status: http.StatusBadRequest, Data: p},
			nil
	}
	if err := query.checkPartition(t); err != nil {
		return nil, err
	}
	work := &scan{recordReader: k.records, topic: t, newest: query.Order == "newest",
		limit: pageLength, columns: query.columns, time: s.searchTime, match: query.filter(ctx, &k.records.decoder)}
	p := &recordsPage{topicFrame: frame(t, "records"), Query: query, Numbers: slices.Sorted(maps.Keys(t.Partitions)),
		Filtered: work.match != nil, Write: s.shell("produce " + t.Topic)}
	p.Search = searchOf(r.URL.Query())
	if query.Next == "" { // not again for each further page
		p.Findings = k.requestFindings(r).ofTopic(ctx, t.Topic, findingsAboveRecords)
	}
	if query.Order == "live" && permits.LacksOnTopic(ctx, kmsg.ACLOperationRead, t.Topic) {
		p.Mistake = namePermission(r, kerr.TopicAuthorizationFailed).Error()
		return &page{Template: "records", Title: t.Topic, Section: "topics", Status: http.StatusForbidden, Data: p}, nil
	}
	if query.Order == "live" {
		p.Filtered = false // nothing has been searched yet
		p.Read = s.shell("consume " + t.Topic)
		p.Follow = query.addressOf(t.Topic, "follow")
		p.Position = k.records.liveEnd(ctx, t, query.partition).String()
		return &page{Template: "records", Title: t.Topic, Section: "topics", Data: p, Offline: k.explainTopics(ctx, t)}, nil
	}
	if p.Total, err = work.place(ctx, &query); err != nil {
		return nil, err
	}
	more := true
	if !query.Stopped {
		if p.Rows, more, err = work.run(ctx); err != nil {
			return nil, err
		}
		if err := work.unreadable(); client.IsDenied(err) {
			// The other pages of the topic, such as Write, can be open to this user.
			p.Mistake = namePermission(r, err).Error()
			return &page{Template: "records", Title: t.Topic, Section: "topics", Status: http.StatusForbidden,
				Data: p}, nil
		}
	}
	p.Hints = query.hints()
	p.Omitted = work.omissions()
	for _, c := range work.cursors {
		if c.stable < c.end {
			p.Open = append(p.Open, fmt.Sprintf("partition %d at offset %d", c.partition, c.stable))
		}
	}
	p.Looked = query.Looked + work.looked
	p.Left = work.left()
	p.Range = p.Looked + p.Left
	p.Reached = work.reached
	p.Stopped = more && len(p.Rows) < pageLength
	p.Live = work.newest && query.Next == "" && query.Until == "" && !p.Stopped
	if more {
		p.linkRest(work.position(p.Numbers))
	}
	shown := &page{Template: "records", Title: t.Topic, Section: "topics", Data: p, Offline: k.explainTopics(ctx, t)}
	if len(p.Rows) == 0 && len(p.Omitted) == len(work.cursors) {
		shown.Status = http.StatusBadGateway
	}
	if p.Stop != "" {
		shown.Further = p.More
	}
	return shown, nil
}

// maxAddress is well below the longest address that brokers and reverse proxies accept.
const maxAddress = 4000

// linkRest sets the addresses that continue the search at a position, with what it has learned so far.
func (p *recordsPage) linkRest(position string) {
	q, at := &p.Query, []string{"next", position}
	if !p.Filtered && !p.Stopped {
		p.More = q.address(p.Topic, at...)
		return
	}
	if p.Stopped {
		at = append(at, "looked", strconv.FormatInt(p.Looked, 10))
	}
	if q.Skipped || q.undecoded.reason.Load() != nil {
		at = append(at, "skipped", "1")
	}
	if q.asStoredHint() != "" {
		at = append(at, "stored", "1")
	}
	if p.isPartial() {
		at = append(at, "partial", "1")
	}
	found := strconv.FormatInt(p.Matches(), 10)
	at = append(at, "found", found)
	p.More = q.address(p.Topic, at...)
	if p.Stopped && len(p.Rows) == 0 && !q.Stopped {
		p.Stop = q.address(p.Topic, append(at, "stopped", "1")...)
	}
	if !p.Filtered || p.Matches() == 0 {
		return
	}
	if p.Count = q.addressOf(p.Topic, "count", at...); len(p.Count) > maxAddress {
		p.Count = q.addressOf(p.Topic, "count", "found", found) // it starts again from the first page
	}
}

// checkPartition fails if the query selects a partition that the topic lacks.
func (q *query) checkPartition(t kadm.TopicDetail) error {
	if _, ok := t.Partitions[q.partition]; !ok && q.partition >= 0 {
		return notFound("Topic %s has no partition %d.", t.Topic, q.partition)
	}
	return nil
}

// left returns the number of offsets that the search still has to read.
func (s *scan) left() (n int64) {
	for _, c := range s.cursors {
		rest := c.rest(s.newest)
		n += rest.To - rest.From
	}
	return n
}

// place decides where each partition is read first. It returns the number of offsets of the topic.
func (s *scan) place(ctx context.Context, q *query) (total int64, err error) {
	bounds := s.bounds(ctx, s.topic, q.since)
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	total, _ = countOffsets(bounds)
	var next []string
	if q.Next != "" {
		next = strings.Split(q.Next, ".")
	}
	for i, number := range slices.Sorted(maps.Keys(s.topic.Partitions)) {
		if q.partition >= 0 && q.partition != number {
			continue
		}
		b := bounds[number]
		c := &cursor{partition: number, start: b.Start, stable: b.Stable, end: b.End, next: b.Since}
		if b.Err != nil {
			c.err, c.unplaced = fmt.Errorf("partition %d: %w", number, b.Err), true
		}
		switch q.Order {
		case "newest", "live":
			c.next = c.end
		case "offset":
			c.next = q.offset
		}
		if i < len(next) {
			if offset, err := strconv.ParseInt(next[i], 10, 64); err == nil {
				c.next = offset
			}
		}
		c.next = min(max(c.next, c.start), c.end)
		c.begun = c.next
		s.cursors = append(s.cursors, c)
	}
	for _, c := range s.cursors {
		c.chunk = int64(max(8, 2*s.limit/len(s.cursors)))
		if len(s.cursors) == 1 {
			c.chunk = int64(s.limit)
		}
	}
	return total, nil
}

// position returns where the next page begins, for Query.Next.
func (s *scan) position(numbers []int32) string {
	next := make([]string, len(numbers))
	for _, c := range s.cursors {
		if c.unplaced {
			continue // the next page reads it from its beginning, if it is back
		}
		i, _ := slices.BinarySearch(numbers, c.partition)
		next[i] = strconv.FormatInt(c.resume(s.newest), 10)
	}
	return strings.Join(next, ".")
}

type partitionRow struct {
	Partition, Leader int32
	Replicas, ISR     []int32
	First, Next, Size int64
	Problem           string
}

type partitionsPage struct {
	State   *client.ClusterState
	Offline *offlineNote
	form
	topicFrame
	Rows     []partitionRow
	Headings []heading
}

var partitionColumns = []column[partitionRow]{
	idColumn("partition", "Partition", func(p *partitionRow) int32 { return p.Partition }),
	numberColumn("leader", "Leader", func(p *partitionRow) int32 { return p.Leader }),
	textColumn("replicas", "Replicas", func(p *partitionRow) string { return ids(p.Replicas) }),
	numberColumn("in-sync", "In-sync replicas", func(p *partitionRow) int { return len(p.ISR) }),
	numberColumn("first", "Start offset", func(p *partitionRow) int64 { return p.First }),
	numberColumn("next", "End offset", func(p *partitionRow) int64 { return p.Next }),
	numberColumn("size", "Size", func(p *partitionRow) int64 { return p.Size }),
}

func (s *Console) partitions(k *cluster, r *http.Request, f form) (*page, error) {
	detail, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	state := k.ReadClusterState(r.Context(), &kadm.Metadata{Topics: kadm.TopicDetails{detail.Topic: detail}})
	bounds := k.bounds(r.Context(), detail, time.Time{})
	set := kadm.TopicsSet{}
	set.Add(detail.Topic, detail.Partitions.Numbers()...)
	sizes := readSizes(r.Context(), state, set)
	p := &partitionsPage{form: f, State: state, topicFrame: frame(detail, "partitions")}
	p.Offline = k.explainTopics(r.Context(), detail)
	for _, d := range detail.Partitions.Sorted() {
		b := bounds[d.Partition]
		if b.Err != nil {
			b.Start, b.End = -1, -1
		}
		slices.Sort(d.ISR)
		row := partitionRow{Partition: d.Partition, Leader: d.Leader, Replicas: d.Replicas, ISR: d.ISR,
			First: b.Start, Next: b.End, Size: -1,
			Problem: partitionProblem(state.Settled(d))}
		if size, ok := sizes[client.TopicPartition{Topic: detail.Topic, Partition: d.Partition}]; ok {
			row.Size = size
		}
		p.Rows = append(p.Rows, row)
	}
	p.Headings = sortRows(r, "sort", p.Rows, partitionColumns)
	return &page{Template: "partitions", Title: detail.Topic, Section: "topics", Data: p}, nil
}
