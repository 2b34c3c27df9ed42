package requests_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
	"weir/protocol/messageset"
	"weir/protocol/record"
)

// Records that an old client cannot send well do not affect the other partitions of its request.
func TestOldProduceRefusesSinglePartitions(t *testing.T) {
	broker, log := testbed.StartBroker(t, nil)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	b.Create(t, "good")
	b.Create(t, "bad")
	good, err := messageset.AppendMessages(nil, batchOfValues(record.Uncompressed, "value"), 1, 0)
	if err != nil {
		t.Fatal(err)
	}
	bad := batchOfValues(record.Uncompressed, "value")
	bad[22] = 5 // an unknown codec
	bad.SetCRC()
	q := testbed.ProduceRequest(2, "good", good)
	q.Topics = append(q.Topics, testbed.ProduceRequest(2, "bad", bad).Topics...)
	resp, err := testbed.Exchange(b.Dial(t), q, 1)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []protocol.Code{protocol.None, protocol.UnknownServerError} {
		topic := resp.(*kmsg.ProduceResponse).Topics[i]
		if got := protocol.Code(topic.Partitions[0].ErrorCode); got != want {
			t.Errorf("%s: %v, want %v", topic.Topic, got, want)
		}
	}
}

// Sarama sends the latest ApiVersions, and then the versions of the release in its configuration.
func TestOldVersionsAfterNewApiVersions(t *testing.T) {
	broker, log := testbed.StartBroker(t, nil)
	b := &testbed.Bed{Network: "tcp", Addr: broker.Addr(), Log: log}
	b.Create(t, "a")
	nc := b.Dial(t)
	versions := kmsg.NewPtrApiVersionsRequest()
	versions.Version = 3
	versions.ClientSoftwareName, versions.ClientSoftwareVersion = "sarama", "1"
	if _, err := testbed.Exchange(nc, versions, 1); err != nil {
		t.Fatal(err)
	}
	set, err := messageset.AppendMessages(nil, batchOfValues(record.Uncompressed, "value"), 0, 0)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := testbed.Exchange(nc, testbed.ProduceRequest(0, "a", set), 2)
	if err != nil {
		t.Fatal(err)
	}
	if p := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 {
		t.Errorf("%+v", p)
	}
}
