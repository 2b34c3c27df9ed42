package tier

import (
	"testing"

	"weir/controller"
)

// The limits of tiered storage can change while the broker runs.
func TestLimitsAreDynamic(t *testing.T) {
	b := newBed(t, nil)
	for name, limit := range map[string]func() int64{
		"remote.log.reader.threads":                     func() int64 { return int64(cap(*b.readers.free.Load())) },
		"remote.log.manager.copier.thread.pool.size":    func() int64 { return int64(cap(*b.copiers.free.Load())) },
		"remote.log.manager.copy.max.bytes.per.second":  func() int64 { return b.copyRate.limit },
		"remote.log.manager.fetch.max.bytes.per.second": func() int64 { return b.fetchRate.limit },
	} {
		value := "7"
		b.merge(&controller.ConfigRecord{ResourceType: controller.BrokerConfig, Name: name, Value: &value})
		if got := limit(); got != 7 {
			t.Errorf("%s: the limit is %d, want 7", name, got)
		}
	}
}
