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
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
)

// pageLength is how many records a page shows.
const pageLength = 50

// query says which records of a topic a page shows. It is the query of the address.
type query struct {
	Order     string // newest, oldest, live, offset or time
	At        string // an offset or a time
	Partition string // "" for all
	Key       string // the whole key
	Text      string // a part of the key, the value or a header
	Where     string // conditions for fields of the value
	Next      string // where an earlier page has stopped: offsets by partition, separated by dots
	Zone      string // minutes from the browser's time to UTC
	Looked    int64  // records that the pages before this one have searched in vain
	Stopped   bool   // the user has stopped the search

	partition  int32 // -1 for all
	offset     int64
	since      time.Time
	conditions *conditions // nil for none
}

func parseQuery(v url.Values, now time.Time) (q query, err error) {
	q = query{Order: v.Get("order"), At: strings.TrimSpace(v.Get("at")), Partition: v.Get("partition"),
		Key:  v.Get("key"),
		Text: v.Get("text"), Where: strings.TrimSpace(v.Get("where")), Next: v.Get("next"), Zone: v.Get("zone"),
		Stopped: v.Get("stopped") != ""}
	if n, err := strconv.ParseInt(v.Get("looked"), 10, 64); err == nil {
		q.Looked = min(max(n, 0), 1<<60)
	}
	if q.partition, err = parsePartition(q.Partition); err != nil {
		return q, err
	}
	if q.conditions, err = parseConditions(q.Where); err != nil {
		return q, err
	}
	switch q.Order {
	case "":
		q.Order = "newest"
	case "newest", "oldest", "live":
	case "offset":
		if q.offset, err = strconv.ParseInt(q.At, 10, 64); err != nil || q.offset < 0 {
			return q, invalid("Enter an offset, such as 1200, in the field beside “from offset”.")
		}
	case "time":
		if q.since, err = parseTime(q.At, q.Zone, now); err != nil {
			return q, err
		}
	default:
		return q, invalid("%s is not a valid sort order.", safe(q.Order))
	}
	return q, nil
}

// parsePartition reads the number of a partition. Without a number, it returns -1.
func parsePartition(text string) (int32, error) {
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 0 {
		return -1, invalid("%s is not a partition number.", safe(text))
	}
	return int32(n), nil
}

// parseTime reads a time of the browser's time zone, or a time before now such as 10m.
func parseTime(text, zone string, now time.Time) (time.Time, error) {
	minutes, _ := strconv.Atoi(zone)
	if t, ok := client.ParseTime(text, now.In(time.FixedZone("", -min(max(minutes, -24*60), 24*60)*60))); ok {
		return t, nil
	}
	return time.Time{}, invalid("Enter a time in the field beside “from time”: 10m for ten minutes ago, 14:30 for " +
		"today, or 2026-01-31 14:30.")
}

// filter returns what the records of the query have in common, nil for nothing.
func (q *query) filter(ctx context.Context, d *decoder) func(*kgo.Record) bool {
	if q.Key == "" && q.Text == "" && q.conditions == nil {
		return nil
	}
	text := strings.ToLower(q.Text)
	return func(r *kgo.Record) bool {
		if q.Key != "" && string(r.Key) != q.Key {
			if asWritten(r.Key) {
				return false
			}
			if key, _ := d.decode(ctx, &kgo.Record{Topic: r.Topic, Key: r.Key}, inSearch); key.Text != q.Key {
				return false
			}
		}
		return (len(text) == 0 || d.mentions(ctx, r, text)) &&
			(q.conditions == nil || q.conditions.areMet(d.valueAsJSON(ctx, r)))
	}
}

// mentions reports whether a record contains text, in lower case.
func (c *decoder) mentions(ctx context.Context, r *kgo.Record, text string) bool {
	hasText := func(data []byte) bool { return containsInLowerCase(asString(data), text) }
	if hasText(r.Value) || hasText(r.Key) || slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
		return containsInLowerCase(h.Key, text) || hasText(h.Value)
	}) {
		return true
	}
	if asWritten(r.Value) && asWritten(r.Key) {
		return false
	}
	key, value := c.decode(ctx, r, inSearch)
	return hasText([]byte(key.Text)) || hasText([]byte(value.Text)) || hasText([]byte(value.Words))
}

// address returns the address of the page for a query with some values changed.
func (q *query) address(topic string, change ...string) string {
	v := url.Values{}
	for name, value := range map[string]string{"order": q.Order, "at": q.At, "partition": q.Partition, "key": q.Key,
		"text": q.Text, "where": q.Where, "zone": q.Zone} {
		if value != "" {
			v.Set(name, value)
		}
	}
	for i := 0; i < len(change); i += 2 {
		v.Set(change[i], change[i+1])
	}
	return "/topics/" + topic + "?" + v.Encode()
}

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
	Omitted  []string // why partitions are missing
	Open     []string // the partitions with an open transaction
	Total    int64    // offsets of the topic
	Filtered bool
	More     string // the address of the next page, "" for none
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
	Findings findingsView
}

// Hint says what is unusual about the conditions of the search, or is "".
func (p *recordsPage) Hint() string { return p.Query.conditions.Hint() }

// Problem is why the first record that could not be decoded was not.
func (p *recordsPage) Problem() string {
	for _, r := range p.Rows {
		if problem := cmp.Or(r.Value.Problem, r.Key.Problem); problem != "" {
			return problem
		}
	}
	return ""
}

// File returns the address of a file with these records and those of the next pages.
func (p *recordsPage) File() string {
	return strings.Replace(p.Query.address(p.Topic, "next", p.Query.Next), "?", "/file?", 1)
}

// MostSaved returns the number of records that the file can have.
func (p *recordsPage) MostSaved() int { return savedRecords }

// HasUnsaved reports whether the page shows records that the file leaves out.
func (p *recordsPage) HasUnsaved() bool {
	return slices.ContainsFunc(p.Rows, func(r row) bool { return r.TooLarge || r.State != client.Committed })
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
	if _, ok := t.Partitions[query.partition]; !ok && query.partition >= 0 {
		return nil, notFound("Topic %s has no partition %d.", t.Topic, query.partition)
	}
	work := &scan{recordReader: k.records, topic: t, newest: query.Order == "newest",
		limit: pageLength, time: s.searchTime, match: query.filter(ctx, &k.records.decoder)}
	p := &recordsPage{topicFrame: frame(t, "records"), Query: query, Numbers: slices.Sorted(maps.Keys(t.Partitions)),
		Filtered: work.match != nil, Write: s.shell("produce " + t.Topic)}
	p.Search = searchOf(r.URL.Query())
	if query.Next == "" { // not again for each further page
		p.Findings = k.requestFindings(r).ofTopic(ctx, t.Topic, findingsAboveRecords)
	}
	if query.Order == "live" {
		p.Filtered = false // nothing has been searched yet
		p.Read = s.shell("consume " + t.Topic)
		p.Follow = strings.Replace(query.address(t.Topic), "?", "/follow?", 1)
		return &page{Template: "records", Title: t.Topic, Section: "topics", Data: p}, nil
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
	p.Live = work.newest && query.Next == ""
	if more {
		p.More = query.address(t.Topic, "next", work.position(p.Numbers))
	}
	shown := &page{Template: "records", Title: t.Topic, Section: "topics", Data: p}
	if len(p.Rows) == 0 && len(p.Omitted) == len(work.cursors) {
		shown.Status = http.StatusBadGateway
	}
	if p.Stopped && len(p.Rows) == 0 {
		at := []string{"next", work.position(p.Numbers), "looked", strconv.FormatInt(p.Looked, 10)}
		p.More = query.address(t.Topic, at...)
		p.Live = false
		if !query.Stopped {
			p.Stop = query.address(t.Topic, append(at, "stopped", "1")...)
			shown.Further = p.More
		}
	}
	return shown, nil
}

// left returns the number of offsets that the search still has to read.
func (s *scan) left() (n int64) {
	for _, c := range s.cursors {
		if s.newest {
			n += c.next - c.start
		} else {
			n += c.end - c.next
		}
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
		offset := c.next
		if len(c.rows) > 0 {
			offset = c.rows[0].Offset
			if s.newest {
				offset++
			}
		}
		i, _ := slices.BinarySearch(numbers, c.partition)
		next[i] = strconv.FormatInt(offset, 10)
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
	State *client.ClusterState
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
