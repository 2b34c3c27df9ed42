package controller

// Stranded returns how many partitions have no leader although the brokers of all their replicas
// are in service, and the name of one of their topics. The replica that had all records is lost or
// its log directory is offline, so only an unclean election can give such a partition a leader.
func (m *Image) Stranded() (partitions int, topic string) {
	for t := range m.Topics() {
		for _, p := range t.Partitions {
			if p.Leader == noLeader && len(p.Replicas) > 0 && m.allActive(p.Replicas) &&
				!m.awaitsLongest(p, func(int32) bool { return false }) {
				partitions++
				topic = t.Name
			}
		}
	}
	return partitions, topic
}

func (m *brokerTable) allActive(brokers []int32) bool {
	for _, b := range brokers {
		if !m.Active(b) {
			return false
		}
	}
	return true
}
