package recreated

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// The states of a fake broker. Other values are its id of topic t.
const (
	deleted = 0
	hung    = -1
)

// serveMetadata responds to each request with the metadata of topic t.
func serveMetadata(conn net.Conn, state *atomic.Int32) {
	defer conn.Close()
	for {
		var size uint32
		if binary.Read(conn, binary.BigEndian, &size) != nil {
			return
		}
		request := make([]byte, size)
		if _, err := io.ReadFull(conn, request); err != nil {
			return
		}
		topic := kmsg.MetadataResponseTopic{Topic: new("t")}
		switch id := state.Load(); id {
		case hung:
			continue
		case deleted:
			topic.ErrorCode = kerr.UnknownTopicOrPartition.Code
		default:
			topic.TopicID[0] = byte(id)
		}
		r := kmsg.MetadataResponse{
			Version: 12, Topics: []kmsg.MetadataResponseTopic{topic},
			Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "a", Port: 1}, {NodeID: 2, Host: "b", Port: 1}},
		}
		frame := r.AppendTo(make([]byte, 9))
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		copy(frame[4:], request[4:8]) // the correlation id
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func TestStaleMetadataIsNoChange(t *testing.T) {
	states := map[string]*atomic.Int32{"a:1": {}, "b:1": {}}
	versions := new(kversion.Versions)
	versions.SetMaxKeyVersion(int16(kmsg.Metadata), 12)
	client, err := kgo.NewClient(kgo.SeedBrokers("a:1"), kgo.MaxVersions(versions), kgo.DisableClientMetrics(),
		kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) {
			near, far := net.Pipe()
			go serveMetadata(far, states[address])
			return near, nil
		}))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	var tracker Tracker
	const checks = 12 // the client asks the brokers in turn
	for _, c := range []struct {
		a, b              int32
		replaced, missing int
	}{
		{a: 1, b: 1},
		{a: 1, b: deleted},
		{a: 2, b: 1},
		{a: 2, b: 2, replaced: 1},
		{a: 2, b: 1},
		{a: deleted, b: deleted, missing: checks},
		{a: 1, b: 1, replaced: 1}, // a proxy has switched back to the first cluster
	} {
		states["a:1"].Store(c.a)
		states["b:1"].Store(c.b)
		got := c
		got.replaced, got.missing = 0, 0
		for range checks {
			replaced, missing := tracker.Check(t.Context(), client, "t")
			got.replaced += len(replaced)
			got.missing += len(missing)
		}
		if got != c {
			t.Errorf("got %+v, want %+v", got, c)
		}
	}

	states["a:1"].Store(3)
	states["b:1"].Store(hung)
	for range checks {
		ctx, cancel := context.WithTimeout(t.Context(), Interval)
		replaced, _ := tracker.Check(ctx, client, "t")
		cancel()
		if len(replaced) > 0 {
			return
		}
	}
	t.Error("a broker that does not respond hides the new topic")
}
