package console

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/fetch"
	"weir/schema/records"
)

// wholeLength is how much of a key, a value or a header the page of one record shows. The rest can
// be downloaded.
const wholeLength = 200_000

// maxHeaders limits the headers on the page of a record.
const maxHeaders = 200

// headerBudget is how many bytes of header values a page has shown. They share wholeLength, so that
// a stack trace is complete and many large headers still make a small page.
type headerBudget int

// next returns how much of the next header is shown.
func (used headerBudget) next() int { return max(wholeLength-int(used), 5000) }

type header struct {
	Name  string
	Value content
	Trace string // the id of the trace that a W3C traceparent names
}

type recordPage struct {
	topicFrame
	Partition  int32
	Offset     int64
	Time       time.Time
	State      fetch.TxnState
	Key, Value content
	Headers    []header
	First, End int64
	TooLarge   string // the command that reads the record, if not even its beginning can be shown
	Limit      string // that its batch exceeds
	Unread     bool   // the headers come after too large a value
	Last       bool   // the link led to no further record
	Refusal    string // the permission that the user lacks to read the record
}

func (s *Console) record(k *cluster, r *http.Request) (*page, error) {
	detail, found, first, end, err := k.records.find(r)
	last := false
	if missing := (*failure)(nil); errors.As(err, &missing) && end > 0 {
		if last = !s.pass(k, r, detail, first, end); !last || s.turn(r) {
			detail, found, first, end, err = k.records.find(r)
		}
	}
	large, isLarge := errors.AsType[*tooLarge](err)
	if err != nil && !isLarge && !client.IsDenied(err) {
		return nil, err
	}
	partition, offset, _ := position(r)
	p := &recordPage{topicFrame: frame(detail, "records"), Partition: partition, Offset: offset, First: first, End: end,
		Last: last}
	if search, err := url.ParseQuery(r.URL.Query().Get("search")); err == nil {
		p.Search = searchOf(search)
	}
	if client.IsDenied(err) {
		p.Refusal = namePermission(r, err).Error()
		return &page{Template: "record", Title: detail.Topic, Section: "topics", Status: http.StatusForbidden,
			Data: p}, nil
	}
	if found == nil {
		searchTime := s.searchTime
		err = k.records.visit(r.Context(), detail, partition, offset, func(s *stream) error {
			return p.stream(r.Context(), k, s, searchTime)
		})
		if missing, ok := errors.AsType[*failure](err); ok {
			return nil, missing
		}
		if err != nil {
			p.TooLarge, p.Limit = s.shell("consume "+detail.Topic), size(large.most)
		}
		return &page{Template: "record", Title: detail.Topic, Section: "topics", Data: p}, nil
	}
	p.Time, p.State = found.Timestamp, found.State
	if p.Key, p.Value = k.records.decode(r.Context(), found.Record, alone); p.Value.Kind == "binary" {
		p.Value.dump(found.Value, wholeLength/4)
	}
	var used headerBudget
	for i, h := range found.Headers {
		if i == maxHeaders {
			break
		}
		p.Headers = append(p.Headers, header{safe(h.Key), describe(h.Value, used.next()), traceID(h)})
		used += headerBudget(len(p.Headers[i].Value.Text))
	}
	return &page{Template: "record", Title: detail.Topic, Section: "topics", Data: p}, nil
}

// pass moves the address to the nearest record, if the reader came by a link to the next or the
// previous one. Compaction leaves gaps, and the end of a transaction takes an offset.
func (s *Console) pass(k *cluster, r *http.Request, t kadm.TopicDetail, first, end int64) bool {
	direction := r.URL.Query().Get("to")
	partition, offset, err := position(r)
	if err != nil || direction != "next" && direction != "previous" {
		return false
	}
	c := &cursor{partition: partition, start: first, end: end, begun: offset, next: offset, chunk: 100}
	near := &scan{recordReader: k.records, topic: t, newest: direction == "previous",
		limit: 1, time: s.searchTime, cursors: []*cursor{c}}
	rows, _, err := near.run(r.Context())
	if err != nil || len(rows) == 0 {
		return false
	}
	r.SetPathValue("offset", strconv.FormatInt(rows[0].Offset, 10))
	return true
}

// turn moves the address back to the record whose link the reader has followed.
func (s *Console) turn(r *http.Request) bool {
	_, offset, err := position(r)
	switch r.URL.Query().Get("to") {
	case "next":
		offset--
	case "previous":
		offset++
	default:
		return false
	}
	r.SetPathValue("offset", strconv.FormatInt(offset, 10))
	return err == nil
}

// stream reads what the page of a large record shows. It waits for the headers no longer than most.
func (p *recordPage) stream(ctx context.Context, k *cluster, s *stream, most time.Duration) (err error) {
	p.State = s.state
	if p.Time, err = s.seek(p.Offset); err != nil {
		return err
	}
	whole := &kgo.Record{Topic: p.Topic} // the parts that were read completely
	shown := map[records.Part]*content{records.Key: &p.Key, records.Value: &p.Value}
	for _, part := range keyAndValue {
		c := shown[part]
		data, size, err := s.beginning(wholeLength)
		if err != nil {
			return err
		}
		*c = describe(data, wholeLength)
		if size <= int64(len(data)) {
			part.Set(whole, data)
		} else {
			c.Size = int(size)
			c.Cut, c.Exact = true, false
		}
		if c.Kind == "binary" {
			c.dump(data, wholeLength/4)
		}
	}
	// The headers come after the value, which can take long.
	_ = s.conn.SetDeadline(time.Now().Add(most))
	if p.Headers, err = s.headers(whole); err != nil {
		p.Headers = nil
		p.Unread = true
	}
	if damage, ok := errors.AsType[*failure](s.verify(&s.stored)); ok {
		return damage
	}
	for part, c := range shown { // a header can name the schema
		if data := part.Of(whole); data != nil {
			if *c = k.records.read(ctx, whole, part, wholeLength, true); c.Kind == "binary" {
				c.dump(data, wholeLength/4)
			}
		}
	}
	return nil
}

// headers reads the headers of a record, after its value, and adds their beginnings to r.
func (s *stream) headers(r *kgo.Record) (all []header, err error) {
	n, err := s.number()
	var used headerBudget
	for range min(n, maxHeaders) {
		if err != nil {
			return nil, err
		}
		name, _, _ := s.beginning(2000)
		value, size, failed := s.beginning(used.next())
		raw := kgo.RecordHeader{Key: string(name), Value: value}
		r.Headers = append(r.Headers, raw)
		h := header{safe(raw.Key), describe(value, used.next()), traceID(raw)}
		h.Value.Cut = h.Value.Cut || size > int64(len(value))
		used += headerBudget(len(h.Value.Text))
		err = failed
		all = append(all, h)
	}
	return all, err
}

// traceID returns the id of the trace that a header traceparent names: 00-<trace>-<span>-<flags>.
func traceID(h kgo.RecordHeader) string {
	parts := bytes.Split(h.Value, []byte("-"))
	if h.Key != "traceparent" || len(parts) < 4 || len(parts[0]) != 2 || len(parts[1]) != 32 ||
		len(bytes.Trim(parts[1], "0123456789abcdef")) > 0 {
		return ""
	}
	return string(parts[1])
}

func position(r *http.Request) (partition int32, offset int64, err error) {
	p, err := strconv.ParseInt(r.PathValue("partition"), 10, 32)
	if err == nil {
		offset, err = strconv.ParseInt(r.PathValue("offset"), 10, 64)
	}
	if err != nil || p < 0 || offset < 0 {
		return 0, 0, notFound("Page not found.")
	}
	return int32(p), offset, nil
}

// find returns the record that an address names, and the offsets that its partition has.
func (c *recordReader) find(r *http.Request) (t kadm.TopicDetail, found *fetch.Record, first, end int64, err error) {
	partition, offset, err := position(r)
	if err != nil {
		return t, nil, 0, 0, err
	}
	if t, err = c.topic(r.Context(), r.PathValue("topic")); err != nil {
		return t, nil, 0, 0, err
	}
	if _, ok := t.Partitions[partition]; !ok {
		return t, nil, 0, 0, notFound("Topic %s has no partition %d.", t.Topic, partition)
	}
	b := fetch.NewReader(c.Client, t, fetch.ReadMarked).Bounds(r.Context(), []int32{partition}, time.Time{}, 0)[partition]
	if b.Err != nil {
		return t, nil, 0, 0, partitionError(client.TopicPartition{Topic: t.Topic, Partition: partition}, b.Err)
	}
	if offset >= b.End {
		return t, nil, 0, 0, notFound("Partition %d of topic %s has no record at offset %d yet: the next one gets "+
			"offset %d.", partition, t.Topic, offset, b.End)
	}
	if offset < b.Start {
		return t, nil, 0, 0, notFound("The record at offset %d was deleted: partition %d of topic %s starts "+
			"at offset %d.", offset, partition, t.Topic, b.Start)
	}
	records, _, err := c.fetch(r.Context(), t, partition,
		span{begin: offset, from: offset, to: offset + 1, end: offset + 1}, maxOne)
	if err == nil && len(records) == 0 {
		err = notFound("There is no record at offset %d: it was removed by compaction, or the offset is a "+
			"transaction marker.", offset)
	}
	if err != nil {
		return t, nil, b.Start, b.End, err
	}
	return t, &records[0], b.Start, b.End, nil
}

// Before is the offset of the link to the previous record.
func (p *recordPage) Before() int64 { return p.Offset - 1 }

// After is the offset of the link to the next record.
func (p *recordPage) After() int64 { return p.Offset + 1 }
