package metrics

// Every node reports the cluster's losses, because a dedicated controller may not be scraped. Their times come from the
// metadata, so an alert does not depend on a scrape before the event.
var weirLostData = []Family{
	{"weir_cluster_partitions_lost", "gauge", "",
		"Existing partitions that have ever continued without a lost directory, empty or from a shorter replica. " +
			"Every node reports it.",
		singleValue(func(s *Snapshot) (n float64) {
			for range s.Image.Emptied() {
				n++
			}
			return n
		})},
	{"weir_cluster_last_loss_timestamp_seconds", "gauge", "",
		"When an existing partition last lost records, or an automatic recovery may have lost some. " +
			"Absent without a loss. Every node reports it.",
		timestamp(func(s *Snapshot) (ms int64) {
			if r := s.Image.AutomaticRecovery().LastLossy(); r != nil {
				ms = r.AtMs
			}
			for p := range s.Image.Emptied() {
				ms = max(ms, p.AtMs)
			}
			return ms
		})},
	{"weir_cluster_automatic_recoveries_total", "counter", "",
		"Automatic recoveries of a lost metadata quorum since the cluster was created. Every node reports it.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Image.AutomaticRecovery().Number) })},
	{"weir_cluster_last_automatic_recovery_timestamp_seconds", "gauge", "",
		"The time of the last automatic recovery. Absent without one. Every node reports it.",
		timestamp(func(s *Snapshot) int64 { return s.Image.AutomaticRecovery().AtMs })},
	{"weir_set_aside_bytes", "gauge", "",
		"Size of this node's readable set-aside cluster data, which stays until you remove it. Absent while it is unknown.",
		func(p *page, s *Snapshot) {
			if s.SetAsideBytes != nil {
				p.writeValue("", float64(*s.SetAsideBytes))
			}
		}},
}

// timestamp writes a time in seconds, unless it is 0.
func timestamp(unixMs func(s *Snapshot) int64) func(p *page, s *Snapshot) {
	return func(p *page, s *Snapshot) {
		if ms := unixMs(s); ms != 0 {
			p.writeValue("", float64(ms/1000))
		}
	}
}
