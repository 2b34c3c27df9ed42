package console

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/fetch"
	"weir/internal/report/permits"
)

// topicReader is a group that reads a topic.
type topicReader struct {
	Name, State string
	Partitions  int
	Lag         int64
	IsExact     bool
}

// topicProducer is a producer that has written to a topic. Brokers remember a producer with its
// last sequence number for a while.
type topicProducer struct {
	ID          int64
	Transaction string // its transactional id, or ""
	Partitions  []int32
	Last        time.Time
	Open        bool // a transaction is open
}

// keyUse is how much the records with one key take.
type keyUse struct {
	Key     content
	Records int
	Size    int64
}

// sample says what the newest records of a topic consist of.
type sample struct {
	Records                int
	Keys, Values, Headers  int64 // bytes
	Largest                int64
	LargestAt, LargestFrom int64 // its offset and its partition
	ByKey                  []keyUse
}

// Share returns how many percent of the sample some bytes are.
func (s *sample) Share(bytes int64) int64 {
	return (100*bytes + (s.Keys+s.Values+s.Headers)/2) / max(1, s.Keys+s.Values+s.Headers)
}

type usagePage struct {
	topicFrame
	Complete         bool  // Offsets and Size count all partitions
	Size             int64 // on the disks of all brokers, -1 if it is unknown
	Offsets          int64
	Average          int64 // bytes that an offset takes on one broker, -1 if it is unknown
	Settings         []setting
	Sample           *sample
	Readers          []topicReader
	ReaderHeadings   []heading
	Unread           int  // groups whose offsets are not known
	Hidden           bool // the user may not see all groups
	Lost             int  // partitions of __consumer_offsets that are offline
	Producers        []topicProducer
	ProducerHeadings []heading
	Unknown          string // why the producers are not known
	Findings         findingsView
}

var readerColumns = []column[topicReader]{
	textColumn("group", "Group", func(g *topicReader) string { return g.Name }),
	textColumn("state", "State", func(g *topicReader) string { return g.State }),
	numberColumn("partitions", "Partitions", func(g *topicReader) int { return g.Partitions }),
	numberColumn("lag", "Lag", func(g *topicReader) int64 { return g.Lag }),
}

var producerColumns = []column[topicProducer]{
	idColumn("id", "Producer ID", func(p *topicProducer) int64 { return p.ID }),
	textColumn("transaction", "Transactional ID", func(p *topicProducer) string { return p.Transaction }),
	textColumn("partitions", "Partitions", func(p *topicProducer) string { return ids(p.Partitions) }),
	numberColumn("last", "Last record", func(p *topicProducer) int64 { return p.Last.UnixMilli() }),
}

func showUsage(k *cluster, r *http.Request) (*page, error) {
	ctx := r.Context()
	t, err := k.topic(ctx, r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	p := &usagePage{topicFrame: frame(t, "usage"), Size: -1, Average: -1}
	findings := k.requestFindings(r)
	bounds := k.bounds(ctx, t, time.Time{})
	p.Offsets, p.Complete = countOffsets(bounds)
	set := kadm.TopicsSet{}
	set.Add(t.Topic, t.Partitions.Numbers()...)
	for _, size := range readSizes(ctx, k.ReadClusterState(ctx, &kadm.Metadata{}), set) {
		p.Size = max(0, p.Size) + size
	}
	if p.Size >= 0 && p.Offsets > 0 && p.Complete {
		p.Average = p.Size / int64(max(1, t.Partitions.NumReplicas())) / p.Offsets
	}
	if all, err := k.readSettings(ctx, client.TopicResource, t.Topic); err == nil {
		for _, s := range all {
			if slices.Contains([]string{"cleanup.policy", "retention.ms", "retention.bytes"}, s.Name) {
				p.Settings = append(p.Settings, s)
			}
		}
	}
	p.Sample = k.records.readSample(ctx, t, bounds)
	if p.Readers, p.Unread, err = k.listReaders(ctx, t.Topic); err != nil {
		return nil, err
	}
	lost, _ := k.OfflineCoordinators(ctx)
	p.Hidden, p.Lost = !k.seesAllGroups(ctx), len(lost)
	if p.Producers, err = k.listProducers(ctx, t); err != nil {
		p.Unknown = safeText(cause(err).Error())
	}
	p.Findings = findings.ofTopic(ctx, t.Topic, findingsOnPage)
	p.ReaderHeadings = sortRows(r, "sort", p.Readers, readerColumns)
	p.ProducerHeadings = sortRows(r, "producers", p.Producers, producerColumns)
	return &page{Template: "usage", Title: t.Topic, Section: "topics", Data: p}, nil
}

// listReaders returns the groups that read a topic, or have committed offsets of it, and the number of
// groups for which that is unknown.
func (c *cluster) listReaders(ctx context.Context, topic string) (readers []topicReader, unread int, err error) {
	groups, err := c.ListGroups(ctx, nil, nil)
	if err != nil {
		return nil, 0, err
	}
	lags, err := c.groupLags(ctx, groups)
	if err != nil {
		return nil, 0, err
	}
	for i, group := range groups {
		unread += flag(lags[i].Err != nil)
		if l := lags[i].OfTopic(topic); len(l.Partitions) > 0 {
			readers = append(readers, topicReader{group.ID, group.State, len(l.Partitions), l.Sum(), l.IsExact()})
		}
	}
	slices.SortFunc(readers, func(a, b topicReader) int { return cmp.Compare(a.Name, b.Name) })
	return readers, unread, nil
}

// listProducers returns the producers that the leaders of the partitions remember.
func (c *cluster) listProducers(ctx context.Context, t kadm.TopicDetail) ([]topicProducer, error) {
	if permits.LacksOnTopic(ctx, kmsg.ACLOperationRead, t.Topic) {
		return nil, kerr.TopicAuthorizationFailed
	}
	var partitions []client.TopicPartition
	for _, detail := range t.Partitions.Sorted() {
		if detail.Leader >= 0 {
			partitions = append(partitions, client.TopicPartition{Topic: t.Topic, Partition: detail.Partition})
		}
	}
	found, err := c.DescribeProducers(ctx, partitions, nil)
	if err != nil {
		return nil, err
	}
	byID := map[int64]*topicProducer{}
	for _, partition := range partitions {
		for _, active := range found[partition] {
			row := byID[active.ProducerID]
			if row == nil {
				row = &topicProducer{ID: active.ProducerID}
				byID[active.ProducerID] = row
			}
			row.Partitions = append(row.Partitions, partition.Partition)
			row.Open = row.Open || active.CurrentTxnStartOffset >= 0
			if last := time.UnixMilli(active.LastTimestamp); last.After(row.Last) {
				row.Last = last
			}
		}
	}
	if len(byID) == 0 {
		return nil, nil
	}
	filter := client.TransactionFilter{Producers: slices.Collect(maps.Keys(byID)), Duration: -1}
	named, _ := c.ListTransactions(ctx, filter) // the names are only a help
	for _, x := range named {
		if row := byID[x.Producer]; row != nil {
			row.Transaction = x.ID
		}
	}
	var rows []topicProducer
	for _, row := range byID {
		rows = append(rows, *row)
	}
	slices.SortFunc(rows, func(a, b topicProducer) int { return b.Last.Compare(a.Last) })
	return rows, nil
}

// A sample has the newest records of some partitions.
const (
	sampledPartitions = 8
	sampledRecords    = 500 // of each partition
	sampledKeys       = 5
)

// readSample looks at the newest records of a topic. It returns nil if it can read none.
func (c *recordReader) readSample(
	ctx context.Context, detail kadm.TopicDetail, bounds map[int32]fetch.Bounds,
) *sample {
	s := &sample{}
	byKey := map[string]*keyUse{}
	for _, number := range detail.Partitions.Numbers()[:min(sampledPartitions, len(detail.Partitions))] {
		end := bounds[number].End
		from := max(bounds[number].Start, end-sampledRecords)
		if from >= end {
			continue
		}
		records, _, err := c.fetch(ctx, detail, number,
			span{begin: from, from: from, to: end, end: end}, maxUnpacked)
		if err != nil {
			continue // the sample has the records that can be read
		}
		for _, r := range records {
			headers := int64(0)
			for _, header := range r.Headers {
				headers += int64(len(header.Key) + len(header.Value))
			}
			all := int64(len(r.Key)+len(r.Value)) + headers
			s.Records++
			s.Keys += int64(len(r.Key))
			s.Values += int64(len(r.Value))
			s.Headers += headers
			if all > s.Largest {
				s.Largest = all
				s.LargestAt = r.Offset
				s.LargestFrom = int64(r.Partition)
			}
			use := byKey[string(r.Key)]
			if use == nil {
				use = &keyUse{}
				use.Key, _ = c.decode(ctx, r.Record, inTable)
				byKey[string(r.Key)] = use
			}
			use.Records++
			use.Size += all
		}
	}
	if s.Records == 0 {
		return nil
	}
	for _, use := range byKey {
		s.ByKey = append(s.ByKey, *use)
	}
	slices.SortFunc(s.ByKey, func(a, b keyUse) int {
		return cmp.Or(cmp.Compare(b.Size, a.Size), cmp.Compare(a.Key.Text, b.Key.Text))
	})
	s.ByKey = s.ByKey[:min(sampledKeys, len(s.ByKey))]
	return s
}
