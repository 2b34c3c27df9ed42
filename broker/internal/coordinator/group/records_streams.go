package group

import (
	"slices"
	"strings"

	"weir/broker/internal/coordinator/group/assignor"
	"weir/broker/internal/coordinator/wire"
)

// Values of the records of streams groups. Each has version 0 and is flexible. The fields are those
// of Kafka's schemas, and streams.go explains their meaning. A
// StreamsGroupTargetAssignmentMetadataValue (type 20) is a consumerTargetValue.

// streamsMetadataValue is a StreamsGroupMetadataValue (type 17).
type streamsMetadataValue struct {
	epoch        int32
	metadataHash int64
	validated    int32           // epoch of the topology whose topics are valid, or -1
	settings     []streamsOption // by which the last target was computed
	// Epochs of the topology whose description is stored, or was refused; -1 is none.
	described, rejected int32
}

// streamsOption is a setting or a tag of a client.
type streamsOption struct{ key, value string }

func appendOptions(b []byte, list []streamsOption) []byte {
	b = wire.AppendUvarint(b, len(list)+1)
	for _, o := range list {
		b = append(wire.AppendCompact(wire.AppendCompact(b, o.key), o.value), 0)
	}
	return b
}

// readOptions reads options and sorts them by key.
func readOptions(r *wire.Reader) []streamsOption {
	n := r.NullableCount(true, 3)
	list := make([]streamsOption, 0, n)
	for range n {
		list = append(list, streamsOption{r.String(true), r.String(true)})
		r.Tags(nil)
	}
	return sortedOptions(list)
}

func sortedOptions(list []streamsOption) []streamsOption {
	slices.SortStableFunc(list, func(a, b streamsOption) int {
		return strings.Compare(a.key, b.key)
	})
	return list
}

func (v *streamsMetadataValue) append(b []byte) []byte {
	b = wire.Append64(wire.Append32(wire.Append16(b, 0), v.epoch), v.metadataHash)
	epoch := func(v int32) func([]byte) []byte {
		return func(b []byte) []byte { return wire.Append32(b, v) }
	}
	fields := [4]func([]byte) []byte{
		1: func(b []byte) []byte { return appendOptions(b, v.settings) },
	}
	n := 1
	for tag, e := range map[int]int32{0: v.validated, 2: v.described, 3: v.rejected} {
		if e != -1 {
			fields[tag] = epoch(e)
			n++
		}
	}
	b = wire.AppendUvarint(b, n)
	for tag, encode := range fields {
		if encode != nil {
			b = wire.AppendTag(b, tag, encode)
		}
	}
	return b
}

func (v *streamsMetadataValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	v.metadataHash = r.Int64()
	v.validated = -1
	v.described = -1
	v.rejected = -1
	r.Tags(func(tag int, field *wire.Reader) {
		switch tag {
		case 0:
			v.validated = field.Int32()
		case 1:
			v.settings = readOptions(field)
		case 2:
			v.described = field.Int32()
		case 3:
			v.rejected = field.Int32()
		}
	})
	return r.End()
}

// streamsMemberValue is a StreamsGroupMemberMetadataValue (type 19).
type streamsMemberValue struct {
	instanceID, rackID   *string
	clientID, clientHost string
	rebalanceMs          int32
	topologyEpoch        int32
	process              string
	endpoint             streamsEndpoint
	tags                 []streamsOption // sorted by key
}

// streamsEndpoint is where other members reach a member for queries. The zero value is none.
type streamsEndpoint struct {
	set  bool
	host string
	port uint16
}

func (v *streamsMemberValue) append(b []byte) []byte {
	b = wire.AppendCompactNullable(wire.AppendCompactNullable(wire.Append16(b, 0), v.instanceID),
		v.rackID)
	b = wire.AppendCompact(wire.AppendCompact(b, v.clientID), v.clientHost)
	b = wire.AppendCompact(wire.Append32(wire.Append32(b, v.rebalanceMs), v.topologyEpoch),
		v.process)
	if v.endpoint.set {
		b = append(wire.Append16(wire.AppendCompact(append(b, 1), v.endpoint.host),
			int16(v.endpoint.port)), 0)
	} else {
		b = wire.Append8(b, -1)
	}
	return append(appendOptions(b, v.tags), 0)
}

func (v *streamsMemberValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.instanceID, v.rackID = r.NullableString(true), r.NullableString(true)
	v.clientID, v.clientHost = r.String(true), r.String(true)
	v.rebalanceMs = r.Int32()
	v.topologyEpoch = r.Int32()
	v.process = r.String(true)
	v.endpoint = (streamsEndpoint{})
	if r.Int8() >= 0 {
		v.endpoint = streamsEndpoint{true, r.String(true), uint16(r.Int16())}
		r.Tags(nil)
	}
	v.tags = readOptions(&r)
	r.Tags(nil)
	return r.End()
}

// streamsTargetValue is a StreamsGroupTargetAssignmentMemberValue (type 21).
type streamsTargetValue struct{ tasks streamsTasks }

func (v *streamsTargetValue) append(b []byte) []byte {
	b = wire.Append16(b, 0)
	for _, list := range v.tasks {
		b = appendTaskIDs(b, list, nil, false)
	}
	return append(b, 0)
}

func (v *streamsTargetValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	for role := range v.tasks {
		v.tasks[role], _ = readTaskIDs(&r, 0)
	}
	r.Tags(nil)
	return r.End()
}

// streamsCurrentValue is a StreamsGroupCurrentMemberAssignmentValue (type 22).
type streamsCurrentValue struct {
	epoch, previousEpoch int32
	state                int8
	assigned, revoking   streamsTasks
	// since has the epochs in which the active tasks of assigned and revoking were assigned.
	since, revokingSince []int32
}

func (v *streamsCurrentValue) append(b []byte) []byte {
	b = wire.Append8(wire.Append32(wire.Append32(wire.Append16(b, 0), v.epoch), v.previousEpoch),
		v.state)
	for role, list := range v.assigned {
		b = appendTaskIDs(b, list, v.since, role == roleActive)
	}
	for role, list := range v.revoking {
		b = appendTaskIDs(b, list, v.revokingSince, role == roleActive)
	}
	return append(b, 0)
}

func (v *streamsCurrentValue) decode(b []byte) error {
	r := wire.Reader{B: b}
	if _, err := r.Version(0); err != nil {
		return err
	}
	v.epoch = r.Int32()
	v.previousEpoch = r.Int32()
	v.state = r.Int8()
	for role := range v.assigned {
		list, since := readTaskIDs(&r, v.epoch)
		v.assigned[role] = list
		if role == roleActive {
			v.since = since
		}
	}
	for role := range v.revoking {
		list, since := readTaskIDs(&r, v.epoch)
		v.revoking[role] = list
		if role == roleActive {
			v.revokingSince = since
		}
	}
	r.Tags(nil)
	return r.End()
}

// appendTaskIDs writes tasks by subtopology. With epochs, it also writes since, the epoch of each
// task.
func appendTaskIDs(b []byte, list []assignor.Task, since []int32, epochs bool) []byte {
	n := 0
	for range bySubtopology(list) {
		n++
	}
	b = wire.AppendUvarint(b, n+1)
	for from, part := range bySubtopology(list) {
		b = wire.AppendUvarint(wire.AppendCompact(b, part[0].Subtopology), len(part)+1)
		for _, t := range part {
			b = wire.Append32(b, t.Partition)
		}
		if !epochs {
			b = append(b, 0)
			continue
		}
		b = wire.AppendTag(append(b, 1), 0, func(b []byte) []byte {
			return wire.AppendCompactInts(b, since[from:from+len(part)])
		})
	}
	return b
}

// readTaskIDs reads tasks and sorts them. Tasks without an epoch get a default.
func readTaskIDs(reader *wire.Reader, epoch int32) (list []assignor.Task, since []int32) {
	type dated struct {
		assignor.Task
		since int32
	}
	var all []dated
	for n := reader.Count(true, 3); n > 0 && !reader.Bad; n-- {
		id := reader.String(true)
		partitions := reader.Ints()
		var epochs []int32
		reader.Tags(func(tag int, field *wire.Reader) {
			if tag == 0 && len(field.B) > 1 { // one byte is null or no epochs
				epochs = field.Ints()
			}
		})
		for i, p := range partitions {
			d := dated{assignor.Task{Subtopology: id, Partition: p}, epoch}
			if len(epochs) == len(partitions) {
				d.since = epochs[i]
			}
			all = append(all, d)
		}
	}
	slices.SortStableFunc(all, func(a, b dated) int {
		return assignor.CompareTasks(a.Task, b.Task)
	})
	all = slices.CompactFunc(all, func(a, b dated) bool { return a.Task == b.Task })
	if reader.Bad || len(all) == 0 {
		return nil, nil
	}
	list, since = make([]assignor.Task, len(all)), make([]int32, len(all))
	for i, d := range all {
		list[i], since[i] = d.Task, d.since
	}
	return list, since
}
