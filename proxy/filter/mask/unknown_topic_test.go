package mask

import (
	"bytes"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// The leader of a new topic may serve it before the broker that resolves ids knows it. Any rule
// could apply to such a topic, so the client gets a retriable error instead of records.
func TestFetchOfUnknownTopicID(t *testing.T) {
	id := [16]byte{2}
	x := begin(t, newMaskedTopic(t), kmsg.Fetch, 13)
	q := &kmsg.FetchRequest{Version: 13, Topics: []kmsg.FetchRequestTopic{{TopicID: id}}}
	if resp, err := x.Request(q); resp != nil || err != nil {
		t.Fatal(resp, err)
	}
	if !x.Answers() {
		t.Fatal("the response passes without being decoded")
	}
	r := &kmsg.FetchResponse{Version: 13, Topics: []kmsg.FetchResponseTopic{{
		TopicID: id, Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: newSecretBatch()}},
	}}}
	if err := x.Response(r); err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(r.AppendTo(nil), []byte("secret")) {
		t.Error("the response has the unmasked record")
	}
	if code := protocol.Code(r.Topics[0].Partitions[0].ErrorCode); code != protocol.UnknownTopicID {
		t.Errorf("got %v, want UNKNOWN_TOPIC_ID", code)
	}
}
