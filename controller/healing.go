package controller

// HealingVersion is the feature of the calls and records with which nodes repair each other. Nodes
// make such calls once AllSupport it. Only the recovery of a quorum finalizes it.
const HealingVersion = "weir.healing.version"

// AllSupport reports whether every registered broker supports an on-demand feature.
func (m *brokerTable) AllSupport(feature string) bool {
	for _, b := range m.brokers {
		if !b.Supports(feature) {
			return false
		}
	}
	return true
}

// Supports reports whether a broker supports an on-demand feature.
func (b *Broker) Supports(feature string) bool {
	f, ok := b.feature(feature)
	return ok && f.Max >= 1
}
