package brokertest_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/config"
	"weir/membership"
	"weir/protocol"
	"weir/protocol/record"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/security"
	"weir/wal"
	"weir/wal/vfs"
)

// This file is a program that uses each stable package, written against commit a1cfec24. It must
// keep compiling and passing without changes: see "Stability" in CONTRIBUTING.md.

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// denyDeletion is a filter that rejects DeleteTopics.
type denyDeletion struct{}

func (denyDeletion) Hooks() []filter.Hook {
	return []filter.Hook{filter.OnRequest(
		func(*filter.Exchange, *kmsg.DeleteTopicsRequest) (kmsg.Response, error) {
			return nil, filter.Refuse(protocol.TopicAuthorizationFailed, "topics stay")
		})}
}

func TestKeptProgramWithProxy(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	b := brokertest.Start(t, brokertest.Set("node.id", "7"))
	status, err := broker.ReadClusterStatus(ctx, b.Addr())
	noError(t, err)
	if len(status.Members) != 1 || status.Members[0].ID != 7 {
		t.Errorf("members: %+v", status.Members)
	}

	p, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{{
		Upstream: []string{b.Addr()}, Listen: "127.0.0.1:0", Single: true,
		Filters: []filter.Filter{denyDeletion{}},
	}}})
	noError(t, err)
	defer p.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(p.Addr()), kgo.AllowAutoTopicCreation())
	noError(t, err)
	defer client.Close()
	noError(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte("v")}).FirstErr())

	request := kmsg.NewPtrDeleteTopicsRequest()
	request.Topics = []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("orders")}}
	response, err := request.RequestWith(ctx, client)
	noError(t, err)
	if len(response.Topics) != 1 || protocol.Code(response.Topics[0].ErrorCode) != protocol.TopicAuthorizationFailed {
		t.Errorf("the filter lets DeleteTopics pass: %+v", response.Topics)
	}
}

func TestKeptProgramWithLog(t *testing.T) {
	dir, err := wal.OpenDir(t.TempDir(), wal.Options{FS: vfs.OS})
	noError(t, err)
	defer dir.Close()
	log, err := dir.Log("orders-0")
	noError(t, err)
	batch := record.Marker(1, 7, 0, 0, 1000)
	set, err := record.Check(batch)
	noError(t, err)
	noError(t, log.Append(batch, set))

	var data record.Data
	noError(t, log.Read(&data, 0, log.End(), 1<<20, true))
	defer data.Release()
	read, err := wal.ReadData(&data, new([]byte))
	noError(t, err)
	if string(read) != string(batch) {
		t.Errorf("read %x, appended %x", read, batch)
	}
	_, err = wal.LastSegment(log)
	noError(t, err)
}

func TestKeptProgramWithSettings(t *testing.T) {
	settings, _, err := config.Resolve(config.FromMap("program", map[string]string{"log.retention.hours": "1"}))
	noError(t, err)
	if got := settings.String("log.retention.hours"); got != "1" {
		t.Errorf("log.retention.hours is %q", got)
	}
	mapper, err := security.NewPrincipalMapper("RULE:^CN=(.*?),.*$/$1/")
	noError(t, err)
	if name, err := mapper.Name("CN=orders,O=Shop"); name != "orders" {
		t.Errorf("the principal is %q: %v", name, err)
	}
}

// noStreams is the network of a node without peers.
type noStreams struct{}

func (noStreams) Dial(string, time.Duration) (net.Conn, error) { return nil, errors.ErrUnsupported }
func (noStreams) Streams() <-chan net.Conn                     { return nil }

func TestKeptProgramWithMembership(t *testing.T) {
	m, err := membership.Start(membership.Config{
		Self:    membership.Member{Node: 1, Incarnation: "first", Address: "127.0.0.1:1"},
		Cluster: "program", Streams: noStreams{}, IP: net.IPv4(127, 0, 0, 1), Port: 1,
		Seeds: func() []string { return nil }, Failed: func(membership.Member) {},
	})
	noError(t, err)
	if members := m.Members(); len(members) != 1 || members[0].Status != membership.Alive {
		t.Errorf("members: %+v", members)
	}
	noError(t, m.Close())
}
