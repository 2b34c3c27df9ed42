package config

import (
	"math"
	"strconv"
	"strings"

	"weir/internal/text/lazyregexp"
)

var amountPattern = lazyregexp.New(`^(\d+(?:\.\d+)?)([a-z]+)$`)

var byteUnits = map[string]float64{
	"b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
}

// ParseAmount returns the value of a config or a quota as Kafka reads it. It converts durations as
// WithoutUnit does, and also sizes: 10MB, 64MiB. Other values stay as they are,
// for the broker to check.
func ParseAmount(name, value string) string {
	text := strings.ReplaceAll(value, " ", "")
	if m := amountPattern().FindStringSubmatch(strings.ToLower(text)); m != nil {
		n, _ := strconv.ParseFloat(m[1], 64) // matches the pattern
		if bytes := math.Round(n * byteUnits[m[2]]); byteUnits[m[2]] > 0 && countsBytes(name) && bytes < 1<<63 {
			return strconv.FormatInt(int64(bytes), 10)
		}
	}
	return WithoutUnit(name, value)
}

func countsBytes(name string) bool {
	return strings.Contains(name, "byte") || strings.HasSuffix(name, ".size") ||
		strings.HasSuffix(name, ".throttled.rate")
}
