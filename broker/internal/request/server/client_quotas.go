package server

import (
	"hash/maphash"
	"maps"
	"math"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/controller"
	"weir/internal/sys/steady"
)

// quotaKind is what a client quota limits.
type quotaKind int

const (
	producing  quotaKind = iota // bytes of Produce requests
	fetching                    // bytes of records
	handling                    // handler time, in percent of one goroutine's time
	connecting                  // new connections
	quotaKinds
)

// quotaKeys are the names of the quotas in the metadata.
var quotaKeys = [quotaKinds]string{
	producing:  controller.ProducerByteRate,
	fetching:   controller.ConsumerByteRate,
	handling:   controller.RequestPercentage,
	connecting: controller.ConnectionCreationRate,
}

// clientQuotas applies the client quotas in the metadata, like Kafka's ClientQuotaManager. It
// measures the rate over the last seconds. If a client exceeds its quota, it must wait until the
// average is no higher than the quota. Clients that share a quota are measured together. Each
// broker measures independently.
type clientQuotas struct {
	// nil if there are no quotas; requests then skip all other work
	limits   atomic.Pointer[clientLimits]
	windowMs int64 // quota.window.size.seconds, in milliseconds
	windows  int64 // quota.window.num
	seed     maphash.Seed

	waited [quotaKinds]atomic.Int64 // how long clients had to wait, in milliseconds

	mu      sync.Mutex
	usages  map[uint64]*usage // by kind and the clients that share it
	sweepAt int               // old usages are removed when there are this many
	sweptMs int64             // when that was last done
}

// mostUsages is the number of clients that are measured separately. All other clients are measured
// together, because clients can invent any number of client ids.
const mostUsages = 100_000

// quotaWindows returns the length and the number of the windows over which a rate is measured. All
// together are no longer than config.MaxDuration.
func quotaWindows(s *config.Static) (length time.Duration, number int64) {
	length = s.Duration("quota.window.size.seconds")
	return length, min(s.Int64("quota.window.num"), int64(config.MaxDuration/length))
}

func newClientQuotas(s *config.Static) *clientQuotas {
	window, windows := quotaWindows(s)
	return &clientQuotas{
		windowMs: window.Milliseconds(),
		windows:  windows,
		seed:     maphash.MakeSeed(),
		usages:   map[uint64]*usage{},
		sweepAt:  1000,
	}
}

// clientLimits are the quotas of one image that brokers apply, by entity.
type clientLimits [quotaKinds]map[controller.QuotaEntity]float64

// setLimits applies the quotas of an image.
func (q *clientQuotas) setLimits(img *controller.Image) {
	limits := new(clientLimits)
	hasQuotas := false
	for e, values := range img.Quotas() {
		if ip, err := netip.ParseAddr(e.IP.Name); err == nil {
			e.IP.Name = ip.Unmap().String()
		}
		for kind, key := range quotaKeys {
			if v, ok := values[key]; ok {
				if limits[kind] == nil {
					limits[kind] = map[controller.QuotaEntity]float64{}
				}
				limits[kind][e] = v
				hasQuotas = true
			}
		}
	}
	if !hasQuotas {
		limits = nil
	}
	q.limits.Store(limits)
}

// find finds the quota of a client and the entity whose clients share it.
func (l *clientLimits) find(
	kind quotaKind, user, clientID string,
) (who controller.QuotaEntity, limit float64, ok bool) {
	if len(l[kind]) == 0 {
		return who, 0, false
	}
	return controller.QuotaOf(user, clientID, func(e controller.QuotaEntity) (float64, bool) {
		v, ok := l[kind][e]
		return v, ok
	})
}

// findIP finds the quota of an address, and the entity that it is measured for.
func (l *clientLimits) findIP(ip string) (who controller.QuotaEntity, limit float64, ok bool) {
	who.IP = controller.QuotaFor(ip)
	if limit, ok = l[connecting][who]; !ok {
		limit, ok = l[connecting][controller.QuotaEntity{IP: controller.QuotaDefault}]
	}
	return who, limit, ok
}

// countUnits counts n more units, and returns how long the client must wait, in milliseconds. If
// refuse is set and the client must wait, n is not counted, because the client does not get these
// units.
func (q *clientQuotas) countUnits(
	kind quotaKind, who controller.QuotaEntity, limit, n float64, refuse bool, now time.Time,
) int64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	nowMs := steady.Ms(now)
	u := q.usage(kind, who, nowMs)
	u.addSample(n, nowMs, q.windowMs)
	rate, over := u.rate(nowMs, q.windowMs, q.windows)
	if rate <= limit {
		return 0
	}
	// After this time without more, the average over both periods is the limit.
	wait := int64(min(math.Round((rate-limit)/limit*float64(over)), math.MaxInt32))
	if kind == handling || kind == connecting {
		wait = min(wait, q.windowMs)
	}
	q.waited[kind].Add(wait)
	if refuse && wait > 0 {
		u.samples[len(u.samples)-1].sum -= n
	}
	return wait
}

// usage returns the measurement of an entity. The caller holds the lock.
func (q *clientQuotas) usage(kind quotaKind, who controller.QuotaEntity, nowMs int64) *usage {
	key := maphash.Comparable(q.seed, struct {
		kind quotaKind
		who  controller.QuotaEntity
	}{kind, who})
	if u := q.usages[key]; u != nil {
		u.dropOld(nowMs, q.windowMs*q.windows)
		return u
	}
	if len(q.usages) >= q.sweepAt && nowMs-q.sweptMs >= q.windowMs {
		maps.DeleteFunc(q.usages, func(_ uint64, u *usage) bool {
			u.dropOld(nowMs, q.windowMs*q.windows)
			return len(u.samples) == 0
		})
		q.sweepAt = max(1000, min(2*len(q.usages), mostUsages))
		q.sweptMs = nowMs
	}
	if len(q.usages) >= mostUsages {
		key = uint64(kind)
	}
	u := q.usages[key]
	if u == nil {
		u = new(usage)
		q.usages[key] = u
	}
	u.dropOld(nowMs, q.windowMs*q.windows)
	return u
}

// usage is the amount within the last windows: Kafka's SampledStat.
type usage struct{ samples []usageSample } // oldest first

type usageSample struct {
	startMs, lastMs int64
	sum             float64
}

// dropOld drops the samples to which nothing was added for age milliseconds.
func (u *usage) dropOld(nowMs, age int64) {
	n := 0
	for n < len(u.samples) && nowMs-u.samples[n].lastMs >= age {
		n++
	}
	if n > 0 {
		u.samples = append(u.samples[:0], u.samples[n:]...)
	}
}

func (u *usage) addSample(n float64, nowMs, window int64) {
	last := len(u.samples) - 1
	if last < 0 || nowMs-u.samples[last].startMs >= window {
		u.samples = append(u.samples, usageSample{startMs: nowMs})
		last++
	}
	u.samples[last].sum += n
	u.samples[last].lastMs = nowMs
}

// rate returns the amount per second and the milliseconds over which it is measured. These are at
// least all windows but one, as if there had been nothing before the first sample.
func (u *usage) rate(nowMs, window, windows int64) (perSecond float64, over int64) {
	sum := 0.0
	for i := range u.samples {
		sum += u.samples[i].sum
	}
	over = max(nowMs-u.samples[0].startMs, 0)
	if full := over / window; full < windows-1 {
		over += (windows - 1 - full) * window
	}
	over = max(over, 1)
	return sum * 1000 / float64(over), over
}

// countConnection counts a new connection from an address. It returns 0 if the connection is
// allowed. Otherwise it returns the time after which the caller must close the connection.
func (q *clientQuotas) countConnection(ip string, now time.Time) time.Duration {
	l := q.limits.Load()
	if l == nil {
		return 0
	}
	who, limit, ok := l.findIP(ip)
	if !ok {
		return 0
	}
	return time.Duration(q.countUnits(connecting, who, limit, 1, true, now)) * time.Millisecond
}
