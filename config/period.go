package config

import (
	"strconv"
	"strings"
	"time"

	"weir/internal/text/timestamp"
)

// WithoutUnit returns the value of a setting as Kafka reads it. The name of a setting for a
// duration ends with its unit, so a value with a unit of its own, such as 7d, is converted. All
// other values stay as they are.
func WithoutUnit(name, value string) string {
	unit := time.Duration(0)
	switch name[strings.LastIndexByte(name, '.')+1:] {
	case "ms":
		unit = time.Millisecond
	case "seconds", "secs":
		unit = time.Second
	case "minutes":
		unit = time.Minute
	case "hours":
		unit = time.Hour
	}
	d, ok := timestamp.ParseDuration(strings.ReplaceAll(value, " ", ""))
	if !ok || unit == 0 || d%unit != 0 {
		return value
	}
	return strconv.FormatInt(int64(d/unit), 10)
}
