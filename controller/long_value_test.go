package controller

import (
	"strings"
	"testing"
)

// DescribeConfigs limits the bytes of a value, not its characters.
func TestLongValueCountsBytes(t *testing.T) {
	value := strings.Repeat("ü", maxValue/2+1)
	if checkLength(&value) == (outcome{}) {
		t.Errorf("a value of %d bytes was accepted", len(value))
	}
}
