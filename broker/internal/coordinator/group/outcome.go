package group

import (
	"weir/broker/internal/coordinator"
	"weir/protocol"
)

// outcome collects the effects of an operation. The machine reuses it and the slices in it, so
// frequent operations allocate only their response.
type outcome struct {
	now     int64
	effects coordinator.Effects
	buf     []byte // keys and values of effects.Records
}

type valueEncoder interface{ append([]byte) []byte }

// reply sends the response to a request.
func (o *outcome) reply(to coordinator.Token, response any) {
	o.effects.Replies = append(o.effects.Replies, coordinator.Reply{To: to, Response: response})
}

func (o *outcome) setTimer(k coordinator.TimerKey, at int64) {
	o.effects.Timers = append(o.effects.Timers, coordinator.Timer{Key: k, At: at})
}

func (o *outcome) cancelTimer(k coordinator.TimerKey) {
	o.effects.Timers = append(o.effects.Timers, coordinator.Timer{Key: k, Cancel: true})
}

// undoEffects removes the effects that the operation has had so far.
func (o *outcome) undoEffects() {
	o.effects.Records = o.effects.Records[:0]
	o.effects.Replies = o.effects.Replies[:0]
	o.effects.Timers = o.effects.Timers[:0]
}

// writeGroupRecord writes a record whose key is a group, or a tombstone if v is nil.
func (o *outcome) writeGroupRecord(kind int16, id string, v valueEncoder) {
	from := len(o.buf)
	o.buf = appendGroupKey(o.buf, kind, id)
	o.writeRecord(from, v)
}

// deleteClassic writes the tombstone of a classic group.
func (o *outcome) deleteClassic(id string) { o.writeGroupRecord(typeGroupMetadata, id, nil) }

// writeMemberRecord writes a record whose key is a member of a group.
func (o *outcome) writeMemberRecord(kind int16, id, member string, v valueEncoder) {
	from := len(o.buf)
	o.buf = appendMemberKey(o.buf, kind, id, member)
	o.writeRecord(from, v)
}

// writeRecord adds the record whose key is o.buf[from:].
func (o *outcome) writeRecord(from int, v valueEncoder) {
	if v == nil {
		o.addTombstone(from)
		return
	}
	mid := len(o.buf)
	o.buf = v.append(o.buf)
	o.addRecord(from, mid)
}

func (o *outcome) putOffset(
	group, topic string, partition int32, offset int64, epoch int32, metadata string, expires int64,
	id protocol.UUID,
) {
	from := len(o.buf)
	o.buf = appendOffsetKey(o.buf, group, topic, partition)
	mid := len(o.buf)
	o.buf = appendOffsetValue(o.buf, offset, epoch, metadata, o.now, expires, id)
	o.addRecord(from, mid)
}

func (o *outcome) removeOffset(group, topic string, partition int32) {
	from := len(o.buf)
	o.buf = appendOffsetKey(o.buf, group, topic, partition)
	o.addTombstone(from)
}

// addRecord adds a record with the key o.buf[from:mid] and the rest of o.buf as the value.
// addTombstone adds a record without a value.
func (o *outcome) addRecord(from, mid int) {
	o.effects.Records = append(o.effects.Records, coordinator.Record{
		Key:   o.buf[from:mid:mid],
		Value: o.buf[mid:len(o.buf):len(o.buf)],
	})
}

func (o *outcome) addTombstone(from int) {
	o.effects.Records = append(o.effects.Records, coordinator.Record{
		Key: o.buf[from:len(o.buf):len(o.buf)],
	})
}
