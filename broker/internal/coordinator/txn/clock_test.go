package txn

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
)

func TestTimeoutAfterClockWasAhead(t *testing.T) {
	const dayMs = 86_400_000
	h := newHarness(t, testConfig())
	h.now += dayMs
	h.reload()
	h.useAgain("x", value{})
	add := &kmsg.AddPartitionsToTxnRequest{Version: 3, TransactionalID: "x",
		ProducerID: h.m.txns["x"].producerID, ProducerEpoch: h.m.txns["x"].epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "t", Partitions: []int32{1}}}}
	h.do(func(m *Machine) coordinator.Effects { return m.AddPartitionsToTxn(h.now, 4, add) })
	h.now -= dayMs
	h.reload()
	h.advance(2*h.cfg.AbortCheckMs, nil)
	if got := h.m.txns["x"].state; got != prepareAbort {
		t.Errorf("the abandoned transaction is %s, want it aborted", got)
	}
}
