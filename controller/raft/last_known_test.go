package raft

import (
	"testing"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A node that has started and has not heard from a leader knows where the other brokers are.
func TestLastKnown(t *testing.T) {
	c := testConfig(t.TempDir())
	n := start(t, c)
	join(t, n, 1)
	submit[*kmsg.UnregisterBrokerResponse](t, n, &kmsg.UnregisterBrokerRequest{BrokerID: 1})
	join(t, n, 2)
	join(t, n, 2) // the same process, so the broker keeps its epoch
	// The second voter does not exist, so the first cannot commit anything any more.
	n.raft.AddVoter("2", raft.ServerAddress("nowhere"), 0, 0)
	eventually(t, "the vote is not written", func() bool { return n.countVoters() == 2 })
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	n = start(t, c)
	if img := n.Image(); img.Broker(1) != nil {
		t.Fatalf("the image at offset %d has the broker, although there is no leader", img.Offset)
	}
	b := n.LastKnown().Broker(1)
	if b == nil {
		t.Fatal("the broker is not known")
	}
	if e, ok := b.Endpoint("PLAINTEXT"); !ok || e.Port != 9092 {
		t.Errorf("endpoints %+v", b.Endpoints)
	}
}
