package metrics

import "time"

// Repairs counts the repairs of damaged logs and the work of the scrub.
type Repairs struct {
	Segments, Bytes int64 // that were repaired
	Damaged         int   // replicas that lack records
	ScrubbedBytes   int64
	// ScrubbedAt is when the oldest of the log directories' last complete scrubs began. It is zero
	// if that is unknown, or if the background scrub is disabled.
	ScrubbedAt time.Time
}

var weirRepairs = []Family{
	{"weir_damaged_replicas", "gauge", "",
		"Replicas on this broker with unreadable records that are not repaired yet.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Repairs.Damaged) })},
	{"weir_repairs_total", "counter", "",
		"Segments and indexes that this broker has repaired.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Repairs.Segments) })},
	{"weir_repaired_bytes_total", "counter", "",
		"Bytes that repairs have copied from other replicas and from tiered storage.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Repairs.Bytes) })},
	{"weir_scrubbed_bytes_total", "counter", "",
		"Bytes that the scrub has read and verified.",
		singleValue(func(s *Snapshot) float64 { return float64(s.Repairs.ScrubbedBytes) })},
	{"weir_scrub_age_seconds", "gauge", "",
		"Time since the last complete scrub began, for the log directory where that is longest. " +
			"It is omitted if the background scrub is disabled.",
		func(p *page, s *Snapshot) {
			if at := s.Repairs.ScrubbedAt; !at.IsZero() {
				p.writeValue("", max(0, s.Now.Sub(at).Truncate(time.Second).Seconds()))
			}
		}},
}
