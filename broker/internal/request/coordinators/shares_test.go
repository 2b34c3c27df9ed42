package coordinators

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/share"
	"weir/broker/internal/request/api"
	"weir/internal/net/peer"
)

// newShares returns a share coordinator with the metadata of a bed. The broker with the id 1 leads
// all partitions, so the coordinators with other ids send their requests to it.
func newShares(x *bed, nodeID int32, others *peer.Pool) *Shares {
	shares := NewShares(Config{
		Settings: x.static, NodeID: nodeID, Replicas: x.replicas, API: x.api, Log: slog.New(slog.DiscardHandler), Now: time.Now,
	}, others)
	x.node.Subscribe(shares.Apply)
	x.t.Cleanup(func() {
		shares.Disconnect()
		x.close()
		shares.Stop()
	})
	return shares
}

// A broker gets the same results from a share coordinator on another broker as from its own.
func TestShareStateElsewhere(t *testing.T) {
	x := newBed(t, "share.coordinator.state.topic.num.partitions=3")
	x.createTopic(api.ShareTopic, 3)
	x.createTopic("t", 2)
	local := newShares(x, 1, peer.NewPool(peer.Config{}))
	x.api.Shares = local
	remote := newShares(x, 2, peer.NewPool(peer.Config{MaxFrame: 1 << 20, Dial: x.dial}))
	for p := range int32(3) {
		if err := local.Wait(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	topic := x.node.Image().Topic("t").ID
	var results [2][]string
	for i, shares := range []*Shares{local, remote} {
		note := func(what string, result any) { results[i] = append(results[i], fmt.Sprintf("%s: %+v", what, result)) }
		group := fmt.Sprint("group", i)
		key := &share.Key{Group: group, Topic: topic, Partition: 1}
		send := func(q kmsg.Request) any {
			return wait(func(done func(any)) {
				shares.sendForGroups(coordinator.Send{Request: q}, func(answer any, err error) {
					if err != nil {
						t.Error(err)
					}
					done(answer)
				})
			})
		}
		write := &share.Write{StateEpoch: 2, LeaderEpoch: 3, Start: 6, Complete: 1, Batches: []share.Batch{{First: 6, Last: 9, State: 2, Count: 1}}}

		created := send(&kmsg.InitializeShareGroupStateRequest{GroupID: group, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{TopicID: topic,
			Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{Partition: 1, StateEpoch: 2, StartOffset: 5}, {Partition: -1}}}}})
		for _, p := range created.(*kmsg.InitializeShareGroupStateResponse).Topics[0].Partitions {
			note("initialize", fmt.Sprint(p.Partition, " ", p.ErrorCode, " ", stringOf(p.ErrorMessage)))
		}
		note("write", *wait(func(done func(*share.Result)) { shares.Write(key, write, done) }))
		note("read", *wait(func(done func(*share.State)) { shares.Read(key, 3, done) }))
		note("read of an earlier leader", wait(func(done func(*share.State)) { shares.Read(key, 2, done) }).Code)
		note("summarize", *wait(func(done func(*share.Summary)) { shares.Summarize(key, done) }))
		deleted := send(&kmsg.DeleteShareGroupStateRequest{GroupID: group, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{TopicID: topic,
			Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{Partition: 1}, {Partition: -1}}}}})
		for _, p := range deleted.(*kmsg.DeleteShareGroupStateResponse).Topics[0].Partitions {
			note("delete", fmt.Sprint(p.Partition, " ", p.ErrorCode, " ", stringOf(p.ErrorMessage)))
		}
		empty := send(&kmsg.InitializeShareGroupStateRequest{GroupID: group})
		note("initialize nothing", len(empty.(*kmsg.InitializeShareGroupStateResponse).Topics))
	}
	want := []string{
		"initialize: 1 0 ",
		"initialize: -1 42 The partition id cannot be a negative number.",
		"write: {Code:NONE Message:}",
		"read: {Result:{Code:NONE Message:} StateEpoch:2 Start:6 Batches:[{First:6 Last:9 State:2 Count:1}]}",
		"read of an earlier leader: FENCED_LEADER_EPOCH",
		"summarize: {Result:{Code:NONE Message:} StateEpoch:2 LeaderEpoch:3 Start:6 Complete:1}",
		"delete: 1 0 ",
		"delete: -1 42 The partition id cannot be a negative number.",
		"initialize nothing: 0",
	}
	for i, got := range results {
		if !slices.Equal(got, want) {
			t.Errorf("%s coordinator:\n got %q\nwant %q", []string{"the own", "another"}[i], got, want)
		}
	}
}

// wait returns the result that a call passes to done.
func wait[R any](call func(done func(R))) R {
	result := make(chan R, 1)
	call(func(r R) { result <- r })
	return <-result
}

func stringOf(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
