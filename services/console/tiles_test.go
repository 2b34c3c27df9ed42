package console

import (
	"fmt"
	"testing"
	"time"

	"weir/broker/metrics"
)

func TestTiles(t *testing.T) {
	began := time.Unix(1000, 0)
	var requests metrics.Requests
	overviewAt := func(seconds int, read, out int64, sizes ...int64) *overview {
		var topics metrics.Totals
		topics[metrics.BytesIn], topics[metrics.BytesOut] = read, out
		load := requests.Traffic(&topics)
		o := &overview{At: began.Add(time.Duration(seconds) * time.Second), Latency: 3 * time.Millisecond, Brokers: 1,
			Traffic: &load}
		for i, n := range sizes {
			o.Topics = append(o.Topics, topicRow{Name: fmt.Sprint(i), Size: n, Replicas: 2})
		}
		return o
	}
	requests.CountAnswered(0, false, time.Hour) // before the page was opened
	first := overviewAt(0, 1000, 0, 10_000, 50_000)
	for range 200 {
		requests.CountAnswered(0, false, 900*time.Microsecond)
		requests.CountAnswered(1, true, time.Hour) // a follower
	}
	second := overviewAt(2, 9000, 2_000_000, 30_000, 20_000, 4000)
	check := func(what string, got []tile, want string) {
		t.Helper()
		if text := fmt.Sprintf("%q", got); text != want {
			t.Errorf("%s:\ngot  %s\nwant %s", what, text, want)
		}
	}
	check("in a broker", tiles([]*overview{first, second}, second),
		`[{"Bytes in per second" "4.0 kB" ""} {"Bytes out per second" "1.0 MB" ""} {"Produce latency" "960 µs" "p99: `+
			`1.0 ms"} {"Fetch latency, with wait" "–" "no requests"}]`)
	check("at first", tiles([]*overview{first}, first),
		`[{"Bytes in per second" "" ""} {"Bytes out per second" "" ""} {"Produce latency" "" ""} {"Fetch latency, with `+
			`wait" "" ""}]`)
	second.Brokers = 3
	check("in a cluster", tiles([]*overview{first, second}, second)[:1],
		`[{"Bytes in per second" "4.0 kB" "on this broker"}]`)
	first.Traffic = nil
	second.Traffic = nil
	check("from outside", tiles([]*overview{first, second}, second),
		`[{"Bytes in per second" "6.0 kB" ""} {"Request latency" "3.0 ms" ""}]`)
}
