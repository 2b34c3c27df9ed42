package brokertest_test

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/broker/brokertest"
	"weir/internal/testkit/testheap"
)

// These tests measure work in allocated bytes, which do not depend on the machine's load.

func TestKeyedWriteDoesNotReadTheTopicAgain(t *testing.T) {
	kafka := brokertest.Control(t, brokertest.Start(t))
	kafka.CreateTopic(brokertest.Topic{Name: "orders", Partitions: 12})
	var records []brokertest.NewRecord
	for i := range 2000 {
		records = append(records, brokertest.NewRecord{Key: fmt.Append(nil, i), Value: make([]byte, 100)})
	}
	kafka.Produce("orders", records...)
	kafka.Produce("orders", records[0])
	const calls, topicBytes = 50, 200_000
	used := testheap.Allocated(func() {
		for range calls {
			kafka.Produce("orders", records[0])
		}
	})
	if used.Bytes/calls > topicBytes/4 {
		t.Errorf("a write with a key allocates %d bytes", used.Bytes/calls)
	}
}

func TestDescribingAGroupDoesNotListTheOthers(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("offsets.topic.num.partitions", "1"))
	kafka, admin := brokertest.Control(t, b), kadm.NewClient(newClient(t, b.Addr()))
	kafka.Produce("orders", order("tea"))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	groups := 0
	costWith := func(n int) uint64 {
		for ; groups < n; groups++ {
			mustSucceed(t, admin.CommitAllOffsets(t.Context(), fmt.Sprint("g", groups), offsets))
		}
		return testheap.Allocated(func() {
			for range 100 {
				_, err := kafka.API.Describe(t.Context(), "g0")
				mustSucceed(t, err)
			}
		}).Bytes
	}
	if few, many := costWith(1), costWith(500); many > 3*few {
		t.Errorf("the descriptions allocate %d bytes with one group, and %d with 500", few, many)
	}
}
