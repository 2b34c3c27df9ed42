package api

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/protocol"
	"weir/protocol/record"
	"weir/security/acl"
)

// countingAuthorizer allows everything, and counts the questions.
type countingAuthorizer struct {
	AllowAll
	n int
}

// Authorize implements Authorizer.
func (a *countingAuthorizer) Authorize(*Session, acl.Operation, acl.Resource, string) bool {
	a.n++
	return true
}

// A transactional Produce is authorized once for its transactional id and once for its topic, also
// if it waits for the coordinator.
func TestProduceIsAuthorizedOnce(t *testing.T) {
	b := newTxnBed(t)
	b.answer = yes
	authorizer := &countingAuthorizer{}
	b.s.Authorizer = authorizer
	b.want(b.producing(12, -1, txnBatch(7, 0, 0)), "NONE 0")
	if authorizer.n != 2 {
		t.Errorf("%d questions to the authorizer, want 2", authorizer.n)
	}
}

// slowAppends lets a Fetch that an append has woken finish before the next append.
type slowAppends struct{ *fetchBed }

func (b slowAppends) Append(id partition.ID, q *partition.AppendRequest, res *partition.AppendResult) {
	synctest.Wait()
	b.fetchBed.Append(id, q, res)
}

// A waiting Fetch gets the partitions of a Produce in one response, unless that would delay it much.
func TestProduceWakesFetchAfterItsAppends(t *testing.T) {
	for name, c := range map[string]struct{ partitions, valueBytes, want int }{
		"small batches":   {6, 300, 6},
		"many partitions": {40, 300, 32},
		"large batches":   {3, 40 << 10, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newFetchBed(t)
				b.s.Replicas = slowAppends{b}
				b.createTopic("t", idleTopic, int32(c.partitions), 1)
				consumer := newTailer(b, -1, int32(c.partitions))
				waiting := consumer.send(time.Minute)
				topic := kmsg.ProduceRequestTopic{Topic: "t"}
				for n := range int32(c.partitions) {
					batch := record.Builder{LeaderEpoch: -1}
					batch.Add(time.Now().UnixMilli(), nil, make([]byte, c.valueBytes))
					topic.Partitions = append(topic.Partitions,
						kmsg.ProduceRequestTopicPartition{Partition: n, Records: batch.Bytes()})
				}
				call := &Call{Header: protocol.Header{Version: 12}, Session: &Session{Principal: "User:a"}}
				_, err := produce(b.s, call, &kmsg.ProduceRequest{Acks: 1, Topics: []kmsg.ProduceRequestTopic{topic}})
				b.must(err)
				if synctest.Wait(); !waiting.isDone() {
					t.Error("the Fetch was not woken")
				}
				if n := consumer.receive(waiting); n != c.want {
					t.Errorf("the response has %d batches, want %d", n, c.want)
				}
			})
		})
	}
}
