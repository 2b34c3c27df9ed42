package partition

// IfUnchanged returns the Guard of a marker that fails with INVALID_TXN_STATE unless its producer still has a state. A
// marker that no coordinator has sent could otherwise end a transaction that has continued or begun in the meantime.
func IfUnchanged(s ProducerState) Guard { return Guard{unchanged: &s} }

func (g Guard) allowsMarker(p *producer) bool {
	s := g.unchanged
	return s == nil || p != nil && p.epoch == s.Epoch && p.txnFirst == s.TxnFirst && p.lastSeq() == s.LastSequence
}
