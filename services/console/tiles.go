package console

import (
	"time"

	"weir/broker/metrics"
)

// tile is a number above the list of topics.
type tile struct {
	Name  string
	Value string // "" while there is nothing to compare with
	More  string
}

// tiles says how busy the cluster is. Only a broker itself knows what it sends and how long
// requests take. From outside, the growth of the logs is known, and how long this console waits for
// an answer.
func tiles(history []*overview, now *overview) []tile {
	var before *overview // the state before this one
	for _, o := range history {
		if o.At.Before(now.At) {
			before = o
		}
	}
	if now.Traffic == nil {
		written := tile{Name: "Bytes in per second"}
		if before != nil {
			written.Value = perSecond(growth(before, now), before, now)
		}
		return []tile{written, {Name: "Request latency", Value: since(now.Latency)}}
	}
	written := tile{Name: "Bytes in per second"}
	out := tile{Name: "Bytes out per second"}
	if now.Brokers > 1 {
		written.More = "on this broker"
		out.More = "on this broker"
	}
	if before != nil && before.Traffic != nil {
		written.Value = perSecond(now.Traffic.BytesIn-before.Traffic.BytesIn, before, now)
		out.Value = perSecond(now.Traffic.BytesOut-before.Traffic.BytesOut, before, now)
	}
	produce := tile{Name: "Produce latency"}
	fetch := tile{Name: "Fetch latency, with wait"}
	if before != nil && history[0].Traffic != nil {
		p := now.Traffic.Produce.Subtract(history[0].Traffic.Produce)
		f := now.Traffic.Fetch.Subtract(history[0].Traffic.Fetch)
		produce, fetch = took(produce.Name, &p), took(fetch.Name, &f)
	}
	return []tile{written, out, produce, fetch}
}

// growth returns by how much the logs of all topics have grown, counting each record once.
func growth(before, now *overview) (sum int64) {
	was := make(map[string]int64, len(before.Topics))
	for _, t := range before.Topics {
		was[t.Name] = t.Size
	}
	for _, t := range now.Topics {
		if t.Size >= 0 && t.Replicas > 0 {
			// retention makes logs shorter
			sum += max(0, t.Size-max(0, was[t.Name])) / int64(t.Replicas)
		}
	}
	return sum
}

func perSecond(bytes int64, before, now *overview) string {
	return size(int64(float64(max(0, bytes)) / max(now.At.Sub(before.At), time.Millisecond).Seconds()))
}

// took describes the requests of the last minute.
func took(name string, t *metrics.Times) tile {
	half, ok := t.Quantile(0.5)
	if !ok {
		return tile{Name: name, Value: "–", More: "no requests"}
	}
	most, _ := t.Quantile(0.99)
	return tile{name, since(half), "p99: " + since(most)}
}
