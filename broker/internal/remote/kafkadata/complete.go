package kafkadata

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"weir/broker/internal/remote/kafkadata/directory"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/replica"
	"weir/controller"
	"weir/internal/text/remedy"
	"weir/protocol"
	"weir/protocol/record"
)

// maxStateBatch limits the batches with the state of coordinators.
const maxStateBatch = 256 << 10

// Complete gives the coordinators of this broker the groups and transactions of Kafka, and ends
// open transactions. No coordinator and no client is served yet. If the broker is killed meanwhile,
// the next start repeats it.
//
// A single broker leads all partitions. In a cluster, each broker takes over the partitions that it
// leads, and the transaction coordinators end the transactions, as after the loss of a broker.
func (d *Data) Complete(ctx context.Context, img *controller.Image, to *replica.Manager) error {
	if d == nil || d.note.Complete {
		return nil
	}
	w := writer{ctx: ctx, to: to, nowMs: d.cfg.Now().UnixMilli(), changed: map[partition.ID]bool{}}
	if d.note.Cluster {
		if err := d.note.checkTopics(img, &d.cfg); err != nil {
			return err
		}
		if err := d.chooseState(img, to); err != nil {
			return err
		}
	}
	ends, err := d.writeState(img, &w)
	if err != nil {
		return err
	}
	if !d.note.Cluster {
		if err := d.endTxns(&w, ends); err != nil {
			return err
		}
	}
	// Otherwise a power failure could lose offsets of groups, and leave the note complete.
	for id := range w.changed {
		if err := to.SyncLog(id); err != nil {
			return err
		}
	}
	d.mu.Lock() // a follower may be saving the note
	d.note.Complete = true
	d.note.Founding = nil
	d.note.State = nil
	d.mu.Unlock()
	d.image = nil
	d.logs = nil
	d.places = nil
	return d.save()
}

// checkTopics returns an error if this node has joined a cluster that has none of its topics. Such
// a cluster was founded without Kafka's metadata, by nodes with empty directories.
func (n *note) checkTopics(img *controller.Image, c *Config) error {
	var unknown []string
	isRelated := false
	for i := range n.Topics {
		t := &n.Topics[i]
		id, _ := protocol.ParseUUID(t.ID) // check has parsed it
		if img.TopicByID(id) != nil {
			isRelated = true
		} else if len(t.Partitions) > 0 {
			unknown = append(unknown, t.Name)
		}
	}
	switch {
	case len(unknown) == 0:
	case isRelated, c.Settings.String("kafka.data") == choiceKeep:
		c.Log.Warn("some topics in Apache Kafka's files do not exist in the cluster, so their records "+
			"are ignored", "topics", firstOf(unknown))
	default:
		return remedy.With(fmt.Errorf("the cluster has none of the topics that Apache Kafka has in %s (%s): start with "+
			"--kafka-data=keep to ignore them. To take them over, stop all nodes, remove Weir's data on each, "+
			"and start the controllers with the directories that they had "+
			"in Kafka", n.Dirs[0].Path, firstOf(unknown)),
			keepOwnData, remedy.Run{When: "To move or remove Weir's data", Command: []string{"sh"}})
	}
	return nil
}

// chooseState decides which partitions of coordinators this broker takes over: those that it leads
// alone and that are empty. The choice is saved, because they are not empty after an interruption.
func (d *Data) chooseState(img *controller.Image, to *replica.Manager) error {
	if d.note.State != nil {
		return nil
	}
	var state []string
	for topic := range controller.InternalTopics {
		t := img.Topic(topic)
		if t == nil {
			continue
		}
		for n := range t.Partitions {
			p := t.Partitions[n]
			id := partition.ID{Topic: t.ID, Partition: int32(n)}
			if p.Leader != d.cfg.NodeID || len(p.ISR) != 1 {
				continue
			}
			const latest = -1
			end := to.ListOffset(id, latest, partition.ReadToEnd, -1, true)
			if end.Code != protocol.None {
				return fmt.Errorf("the end of %s-%d: %w", topic, n, end.Code)
			}
			if end.Offset == 0 {
				state = append(state, directory.Partition{Topic: topic, Index: int32(n)}.Folder())
			}
		}
	}
	d.mu.Lock() // a follower may be saving the note
	d.note.State = state
	d.mu.Unlock()
	return d.save()
}

// writeState writes the records of Kafka's coordinators to Weir's topics.
func (d *Data) writeState(img *controller.Image, w *writer) (endings, error) {
	places, err := d.findPlaces()
	if err != nil {
		return nil, err
	}
	ends := endings{}
	// The transactions come first, because they decide about offsets.
	for _, topic := range []string{txnsTopic, offsetsTopic, sharesTopic} {
		t := img.Topic(topic)
		if t == nil {
			continue
		}
		for n := range t.Partitions {
			p := directory.Partition{Topic: topic, Index: int32(n)}
			at, ok := places[p]
			if !ok || d.note.Cluster && !slices.Contains(d.note.State, p.Folder()) {
				continue
			}
			id := partition.ID{Topic: t.ID, Partition: p.Index}
			if err := d.takeOverState(at, topic, id, ends, w); err != nil {
				return nil, fmt.Errorf("cannot take over %s from Apache Kafka: %w", p.Folder(), err)
			}
		}
	}
	return ends, nil
}

// takeOverState writes the records of one partition.
func (d *Data) takeOverState(at place, topic string, id partition.ID, ends endings, w *writer) error {
	var records []stateRecord
	var open map[int64]*openOffsets
	var err error
	switch topic {
	case txnsTopic:
		records, err = d.readTxns(at, ends)
	case offsetsTopic:
		records, open, err = d.readGroups(at, ends)
	default:
		records, err = d.readShares(at)
	}
	if err == nil {
		err = w.appendState(id, &record.Builder{}, records)
	}
	if !d.note.Cluster {
		return err
	}
	for _, producer := range slices.Sorted(maps.Keys(open)) {
		x := open[producer]
		b := record.Builder{
			HasProducer: true, ProducerID: producer, ProducerEpoch: x.epoch, Transactional: true,
		}
		if err == nil {
			err = w.appendState(id, &b, d.renewState(at, x.latest))
		}
	}
	return err
}

// marker ends a transaction in a partition.
type marker struct {
	id    partition.ID
	batch []byte
}

// endTxns writes the markers of transactions that were open when Kafka stopped. The note gets the
// aborted ones first: after an interruption, a transaction with a marker is no longer found.
func (d *Data) endTxns(w *writer, ends endings) error {
	inOrder := slices.SortedFunc(maps.Keys(d.parts), func(a, b partition.ID) int {
		return strings.Compare(d.parts[a].place.folder, d.parts[b].place.folder)
	})
	var all []marker
	for _, id := range inOrder {
		if p := d.parts[id]; p.noted.Open {
			markers, err := p.planMarkers(id, w, ends)
			if err != nil {
				return err
			}
			all = append(all, markers...)
		}
	}
	if len(all) == 0 {
		return nil
	}
	if err := d.save(); err != nil {
		return err
	}
	for _, end := range all {
		if _, err := w.append(end.id, end.batch); err != nil {
			return fmt.Errorf("the end of a transaction in %s: %w", d.parts[end.id].place.folder, err)
		}
	}
	return nil
}

// planMarkers returns the markers that a partition lacks, and notes the aborted transactions.
func (p *part) planMarkers(id partition.ID, w *writer, ends endings) (all []marker, err error) {
	producers, code := w.to.Producers(id)
	if code != protocol.None {
		return nil, fmt.Errorf("the open transactions of %s: %w", p.place.folder, code)
	}
	w.changed[id] = true // an interrupted start may have written markers
	p.data.mu.Lock()
	defer p.data.mu.Unlock()
	for _, producer := range producers {
		if producer.TxnFirst < 0 || producer.TxnFirst >= p.End() {
			continue
		}
		control, epoch := record.ControlAbort, producer.Epoch
		if end := ends[producer.ID]; end != nil && end.Epoch >= epoch {
			epoch = end.Epoch
			if end.Commit {
				control = record.ControlCommit
			}
		}
		if control == record.ControlAbort {
			p.noted.addAborted(record.AbortedTxn{
				ProducerID:  producer.ID,
				FirstOffset: producer.TxnFirst,
				LastOffset:  p.End() + int64(len(all)),
			})
		}
		batch := record.Marker(control, producer.ID, epoch, max(producer.CoordinatorEpoch, 0), w.nowMs)
		all = append(all, marker{id, batch})
	}
	return all, nil
}

// writer appends to logs that this broker leads.
type writer struct {
	ctx     context.Context
	to      *replica.Manager
	nowMs   int64
	changed map[partition.ID]bool
}

// appendState appends records of a coordinator in batches like b. A batch that exceeds the topic's
// limit is split. A single record is then compressed, as it may have been in Kafka.
func (w *writer) appendState(id partition.ID, b *record.Builder, records []stateRecord) error {
	b.BaseSequence = -1
	for most := len(records); len(records) > 0; {
		b.Reset()
		for _, r := range records[:min(most, len(records))] {
			if b.Count() > 0 && b.Size()+len(r.key)+len(r.value) > maxStateBatch {
				break
			}
			b.Add(w.nowMs, r.key, r.value)
		}
		_, err := w.append(id, b.AppendTo(nil))
		if isTooLarge(err) && b.Count() > 1 {
			most = b.Count() / 2
			continue
		}
		if isTooLarge(err) {
			compressed := *b
			compressed.Codec = record.Zstd
			_, err = w.append(id, compressed.AppendTo(nil))
		}
		if isTooLarge(err) {
			return fmt.Errorf("a record of %d bytes is too large: start with Kafka's server.properties, or "+
				"raise message.max.bytes: %w", b.Size(), err)
		}
		if err != nil {
			return err
		}
		records = records[b.Count():]
	}
	return nil
}

func isTooLarge(err error) bool {
	return errors.Is(err, protocol.MessageTooLarge) || errors.Is(err, protocol.RecordListTooLarge)
}

// append appends a batch and returns its offset.
func (w *writer) append(id partition.ID, batch []byte) (int64, error) {
	q := partition.AppendRequest{Version: 12, Acks: 1, Coordinator: true, Records: batch}
	var r partition.AppendResult
	w.to.Append(id, &q, &r)
	w.changed[id] = true
	if r.Ack != nil {
		select {
		case <-r.Ack.Done():
			r.Code = r.Ack.Code()
		case <-w.ctx.Done():
			return 0, context.Cause(w.ctx)
		}
	}
	if r.Code != protocol.None {
		return 0, r.Code
	}
	return r.BaseOffset, nil
}
