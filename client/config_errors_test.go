package client

import "testing"

func TestExplainNumber(t *testing.T) {
	const invalid = "Invalid value 10M for configuration "
	for message, want := range map[string]string{
		"retention.bytes: Not a number of type LONG": "retention.bytes: specify bytes, such as 10000000 or 10MB",
		"segment.bytes: Not a number of type INT": "segment.bytes: specify bytes, such as 10000000 or 10MB " +
			"(at most 2147483647)",
		"retention.ms: Not a number of type LONG": "retention.ms: specify milliseconds, such as 60000, or a " +
			"duration such as 10m or 7d",
		"flush.messages: Not a number of type LONG": "flush.messages: must be an integer",
		"a.ratio: Not a number of type DOUBLE":      "a.ratio: Not a number of type DOUBLE",
		"retention.ms: Value must be at least -1":   "retention.ms: Value must be at least -1",
	} {
		if got := ExplainNumber(invalid + message); got != invalid+want {
			t.Errorf("got %q, want %q", got, invalid+want)
		}
	}
}
