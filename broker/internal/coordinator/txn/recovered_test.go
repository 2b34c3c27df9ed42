package txn

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/protocol"
)

func TestRecoveryReplacesProducerIDs(t *testing.T) {
	h := newHarness(t, testConfig())
	expect := func(name string, id int64, epoch int16, code protocol.Code, wantID int64, wantEpoch int16) {
		t.Helper()
		q := &kmsg.InitProducerIDRequest{
			Version: 4, TransactionalID: &name, TransactionTimeoutMillis: 1000, ProducerID: id, ProducerEpoch: epoch,
		}
		h.do(func(m *Machine) coordinator.Effects { return m.InitProducerID(h.now, 1, q) })
		r := h.replies[len(h.replies)-1].Response.(*kmsg.InitProducerIDResponse)
		if protocol.Code(r.ErrorCode) != code || r.ProducerID != wantID || r.ProducerEpoch != wantEpoch {
			t.Errorf("got %+v, want %v with id %d and epoch %d", r, code, wantID, wantEpoch)
		}
	}
	expect("restarts", -1, -1, protocol.None, 1000, 0)
	expect("survives", -1, -1, protocol.None, 1001, 0)
	expect("survives", -1, -1, protocol.None, 1001, 1)

	h.cfg = testConfig()
	h.cfg.RecoveredProducerID, h.nextID = 5000, 5000
	h.do(func(m *Machine) coordinator.Effects { return m.SetConfig(h.now, h.cfg) })
	expect("restarts", -1, -1, protocol.None, 5000, 0)
	expect("restarts", 1000, 0, protocol.ProducerFenced, -1, -1)
	expect("restarts", -1, -1, protocol.None, 5000, 1)
	expect("survives", 1001, 0, protocol.ProducerFenced, -1, -1)
	expect("survives", 1001, 1, protocol.None, 5001, 0)
	expect("survives", 1001, 1, protocol.None, 5001, 0) // the response was lost
}
