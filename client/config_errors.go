package client

import (
	"strings"

	"weir/config"
)

// ExplainNumber replaces the Java type in a broker's message about a config that is not an integer
// with the unit that the config has. It returns other messages unchanged.
func ExplainNumber(message string) string {
	invalid, javaType, _ := strings.Cut(message, ": Not a number of type ")
	if javaType != "LONG" && javaType != "INT" {
		return message
	}
	name := invalid[strings.LastIndex(invalid, " ")+1:]
	advice := "must be an integer"
	switch {
	case config.ParseAmount(name, "1MB") != "1MB":
		advice = "specify bytes, such as 10000000 or 10MB"
	case strings.HasSuffix(name, ".ms"):
		advice = "specify milliseconds, such as 60000, or a duration such as 10m or 7d"
	}
	if javaType == "INT" {
		advice += " (at most 2147483647)"
	}
	return invalid + ": " + advice
}
