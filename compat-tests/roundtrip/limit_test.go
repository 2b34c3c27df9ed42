package roundtrip

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
)

// Each client idles on 300 partitions and then works, with the budgets of a container of 128 MiB. In the
// second case, other long polls have taken all memory for waiting, so the client's own end early.
func TestIdleUnderMemoryLimit(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "102MiB")
	for name, others := range map[string]int{"beside 30 consumers": 30, "beside 200 consumers": 200} {
		t.Run(name, func(t *testing.T) {
			b := compat.Start(t, noRebalanceDelay)
			if b.IsKafka() {
				t.Skip("Kafka has no budgets")
			}
			keepPolling(t, b, others)
			t.Cleanup(func() {
				log := b.Log()
				if strings.Contains(log, "connection closed") || strings.Contains(log, "connection rejected") {
					t.Error("the broker has disconnected a client")
				}
				if got := strings.Contains(log, "long polls end early"); got != (others == 200) {
					t.Errorf("long polls have ended early: %t", got)
				}
			})
			clients.Each(t, func(t *testing.T, c clients.Client) {
				t.Parallel()
				idleAndWork(t, b, c)
			})
		})
	}
}

func idleAndWork(t *testing.T, b *compat.Broker, c clients.Client) {
	to, group, topic := clients.Target{Bootstrap: b.Addr}, "group-"+c.Name, compat.CreateTopic(t, b, 300)
	clients.AwaitCoordinator(t, to, group)
	consumer, err := c.Consumer(t, to, group, topic)
	check(t, err)
	producer, err := c.Producer(t, to)
	check(t, err)
	next := map[int32]int64{}
	work := func(round string) {
		var want []clients.Record
		for i := range 20 {
			want = append(want, clients.Record{Key: fmt.Sprint(round, i), Value: "value"})
		}
		check(t, producer.Send(compat.WaitContext(t), topic, want...))
		got, err := consumer.Read(compat.WaitContext(t), len(want))
		check(t, err)
		checkRecords(t, got, want, next)
	}
	work("before")
	time.Sleep(7 * time.Second) // longer than any client's default wait, and than a stall
	work("after")
	check(t, consumer.Commit(compat.WaitContext(t)))
	check(t, consumer.Close())
	check(t, producer.Close())
}

// keepPolling keeps n long polls on 300 empty partitions, until the test ends. They have no fetch
// sessions.
func keepPolling(t *testing.T, b *compat.Broker, n int) {
	topic := kmsg.FetchRequestTopic{Topic: compat.CreateTopic(t, b, 300)}
	for i := range int32(300) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = i, 1<<20
		topic.Partitions = append(topic.Partitions, p)
	}
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MaxWaitMillis, q.MinBytes, q.SessionEpoch, q.Topics = 11, 600_000, 1, -1, []kmsg.FetchRequestTopic{topic}
	frame := new(kmsg.RequestFormatter).AppendRequest(nil, q, 1)
	var polling sync.WaitGroup
	t.Cleanup(polling.Wait)
	for range n {
		conn, err := net.Dial("tcp", b.Addr)
		check(t, err)
		context.AfterFunc(t.Context(), func() { _ = conn.Close() })
		polling.Go(func() {
			if err := pollForever(conn, frame); t.Context().Err() == nil {
				t.Errorf("a waiting consumer failed: %v", err)
			}
		})
	}
}

func pollForever(conn net.Conn, frame []byte) error {
	for {
		var size int32
		if _, err := conn.Write(frame); err != nil {
			return err
		}
		if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, conn, int64(size)); err != nil {
			return err
		}
	}
}
