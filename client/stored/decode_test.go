package stored

import (
	"encoding/binary"
	"testing"
)

// The share coordinator writes such records. The layout is that of Kafka's ShareSnapshotValue.
func TestShareRecord(t *testing.T) {
	be := binary.BigEndian
	key := append([]byte{0, 0, 0, 2, 'g', '1'}, make([]byte, 16)...) // type, group and topic id
	key = be.AppendUint32(key, 3)
	value := be.AppendUint16(nil, 0)
	for _, n := range []uint32{4, 5, 6} { // epochs
		value = be.AppendUint32(value, n)
	}
	value = be.AppendUint64(value, 7)  // start offset
	value = be.AppendUint64(value, 8)  // created
	value = be.AppendUint64(value, 9)  // written
	value = append(value, 2)           // a list with one batch
	value = be.AppendUint64(value, 10) // first offset
	value = be.AppendUint64(value, 11) // last offset
	value = append(value, 2, 0, 1, 0)  // state, count, no tagged fields
	value = append(value, 1, 0, 4, 0, 0, 0, 12)
	k, v := DumpText("shares", 0, key, value)
	if want := `{"type":"0","data":{"groupId":"g1","topicId":"AAAAAAAAAAAAAAAAAAAAAA","partition":3}}`; k != want {
		t.Errorf("key %s\nwant %s", k, want)
	}
	if want := `{"version":"0","data":{"snapshotEpoch":4,"stateEpoch":5,"leaderEpoch":6,"startOffset":7,` +
		`"deliveryCompleteCount":12,` +
		`"createTimestamp":8,"writeTimestamp":9,"stateBatches":[{"firstOffset":10,"lastOffset":11,"deliveryState":2,` +
		`"deliveryCount":1}]}}`; v != want {
		t.Errorf("value %s\nwant %s", v, want)
	}
	for cut := range len(value) {
		if k, _ := DumpText("shares", 0, key, value[:cut]); k[:5] != "Error" {
			t.Errorf("a value of %d bytes is accepted: %s", cut, k)
		}
	}
}
