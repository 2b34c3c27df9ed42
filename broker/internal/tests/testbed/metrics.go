package testbed

import (
	"bytes"
	"strconv"
	"strings"
	"testing"

	"weir/broker"
)

// Scrape returns the metrics of a broker by name and labels.
func Scrape(t *testing.T, b *broker.Broker) map[string]float64 {
	t.Helper()
	var page bytes.Buffer
	if err := b.WriteMetrics(t.Context(), &page); err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for line := range strings.Lines(page.String()) {
		if name, value, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " "); ok && name != "#" {
			out[name], _ = strconv.ParseFloat(value, 64)
		}
	}
	return out
}
