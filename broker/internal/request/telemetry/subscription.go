package telemetry

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/protocol"
)

// subscription is a resource of type CLIENT_METRICS.
type subscription struct {
	metrics    []string
	intervalMs int64
	match      map[string]*regexp.Regexp // by property of the client
}

// defaultIntervalMs is the interval of clients that no subscription matches.
const defaultIntervalMs = 300_000

// newSubscription reads the settings of a resource, which the controller has checked.
func newSubscription(set map[string]string) *subscription {
	s := &subscription{
		metrics:    config.SplitList(set["metrics"]),
		intervalMs: defaultIntervalMs,
		match:      map[string]*regexp.Regexp{},
	}
	if n, err := strconv.ParseInt(strings.TrimSpace(set["interval.ms"]), 10, 64); err == nil {
		s.intervalMs = n
	}
	for _, item := range config.SplitList(set["match"]) {
		name, pattern, _ := strings.Cut(item, "=")
		if p, err := regexp.Compile(`^(?:` + strings.TrimSpace(pattern) + `)$`); err == nil {
			s.match[strings.TrimSpace(name)] = p
		}
	}
	return s
}

// matches reports whether a client has all properties that the subscription requires.
func (s *subscription) matches(properties map[string]string) bool {
	for name, pattern := range s.match {
		if v, ok := properties[name]; !ok || !pattern.MatchString(v) {
			return false
		}
	}
	return true
}

// ClientInfo contains the names and the address of a client.
type ClientInfo struct {
	ClientID        string
	SoftwareName    string // "" if the client has not sent it
	SoftwareVersion string
	Host, Port      string
}

func (w *ClientInfo) properties(id protocol.UUID) map[string]string {
	p := map[string]string{"client_instance_id": id.String(), "client_id": w.ClientID,
		"client_source_address": w.Host, "client_source_port": w.Port}
	if w.SoftwareName != "" {
		p["client_software_name"], p["client_software_version"] = w.SoftwareName, w.SoftwareVersion
	}
	return p
}

// Plan tells a client which metrics to push, and how often.
type Plan struct {
	ID         int32 // the client repeats it with every push
	Metrics    []string
	IntervalMs int64
}

// newPlan combines the subscriptions that match a client.
func newPlan(all []*subscription, id protocol.UUID, w *ClientInfo) Plan {
	p := Plan{IntervalMs: defaultIntervalMs}
	properties := w.properties(id)
	metrics := map[string]bool{}
	for _, s := range all {
		if s.matches(properties) {
			p.IntervalMs = min(p.IntervalMs, s.intervalMs)
			for _, m := range s.metrics {
				metrics[m] = true
			}
		}
	}
	if metrics["*"] {
		metrics = map[string]bool{"*": true}
	}
	p.Metrics = slices.Sorted(maps.Keys(metrics))
	text := fmt.Sprintf("[%s]%d", strings.Join(p.Metrics, ", "), p.IntervalMs)
	sum := crc32.Checksum([]byte(text), crc32.MakeTable(crc32.Castagnoli))
	both := binary.BigEndian.Uint64(id[:8]) ^ binary.BigEndian.Uint64(id[8:])
	p.ID = int32(sum ^ uint32(both>>32) ^ uint32(both))
	return p
}
