package controller

// HealingVersion is the feature of the calls and records with which nodes repair each other. Nodes
// make such calls once AllSupport it. Only the recovery of a quorum finalizes it.
const HealingVersion = "weir.healing.version"

// AllSupport reports whether every registered broker supports an on-demand feature.
func (m *brokerTable) AllSupport(feature string) bool {
	for _, b := range m.brokers {
		if f, ok := b.feature(feature); !ok || f.Max < 1 {
			return false
		}
	}
	return true
}
