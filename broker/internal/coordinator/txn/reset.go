package txn

import "weir/broker/internal/coordinator"

// Reset aborts all transactions, as if they had timed out. The reply is true if there is no
// transaction. Otherwise their markers are being written, and the caller has to repeat the
// operation. Transactional ids stay, so that connected producers can begin the next transaction.
func (m *Machine) Reset(now int64, to coordinator.Token) coordinator.Effects {
	s := m.startStep(now)
	open := m.sortedIDs(func(t *txn) bool { return t.state == ongoing || t.state.isPreparing() })
	for _, id := range open {
		if t := m.txns[id]; t.state == ongoing && (s.isFull() || !s.abortTxn(t)) {
			break
		}
	}
	s.reply(to, len(open) == 0)
	s.sendAllMarkers()
	return s.effects
}
