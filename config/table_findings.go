package config

// findingsTable has the settings of findings, sorted by name.
var findingsTable = []Setting{
	{Name: "findings.expiry.ms", Type: Long, Default: "3600000", Honoured: true, Weir: true, Rule: &findingsTime,
		Doc: "How long a finding about past events is kept after the last one."},
	{Name: "findings.muted", Type: List, Update: ClusterWide, Honoured: true, Weir: true,
		Rule: &Rule{Words: []string{"member-timeouts", "starts-at-end", "uneven-members", "retention-loss",
			"stuck-offset", "open-transaction", "mixed-partitioners", "producer-churn", "expired-on-arrival"}},
		Doc: "The names of findings that the broker neither logs nor shows."},
	{Name: "findings.stall.ms", Type: Long, Default: "60000", Honoured: true, Weir: true, Rule: &findingsTime,
		Doc: "How long a committed offset must stand still, or a transaction stay open, to be a finding. " +
			"The broker evaluates findings twelve times in this time, and at least every 5 seconds."},
	{Name: "findings.window.ms", Type: Long, Default: "600000", Honoured: true, Weir: true, Rule: &findingsTime,
		Doc: "The time in which 3 timeouts of group members, or 100 producers with few records, are a finding."},
}

var findingsTime = Rule{Min: 1, Max: 365 * 24 * hours}
