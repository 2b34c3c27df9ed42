package config

// ForTests returns the settings that are faster for tests than Kafka's defaults. With them, a new
// group does not wait three seconds for more members, and the broker does not wait for the disk.
func ForTests() map[string]string {
	return map[string]string{
		"cluster.balance":                  "off",
		"cluster.balance.max.disk.percent": "100",
		"group.initial.rebalance.delay.ms": "0",
		"log.scrub.interval.ms":            "0",
		"fsync.enable":                     "false",
	}
}
