package memuse

import (
	"cmp"
	"math"
	"reflect"
	"runtime"
	"slices"
	"strings"
)

// Holder is a part of a Use.
type Holder struct {
	Name   string // a label of the metrics
	Bytes  int64
	remedy string
}

// kind is a holder, and the code that allocates its part of the heap.
type kind struct {
	name, remedy string
	functions    []string // prefixes of qualified names, in which weir stands for this module
}

// kinds are all holders. Of several prefixes that match a function, the first applies.
var kinds = []kind{
	{"producers", "reuse producers instead of creating new ones, or lower producer.id.expiration.ms",
		[]string{"weir/broker/internal/replication/partition.(*producer", "weir/broker/internal/replication/partition.decodeState"}},
	{"transactions", "use fewer transactional ids, or lower transactional.id.expiration.ms",
		[]string{"weir/broker/internal/coordinator/txn."}},
	{"groups", "delete unused groups, or lower offsets.retention.minutes",
		[]string{"weir/broker/internal/coordinator", "weir/broker/internal/request/coordinators.", "weir/broker/internal/request/share"}},
	{"metadata", "delete unused topics", []string{"weir/controller", "github.com/hashicorp/raft"}},
	{"schemas", "delete unused subjects permanently", []string{"weir/services/registry", "weir/schema"}},
	{"compaction", "lower log.cleaner.dedupe.buffer.size", []string{"weir/wal.newOffsetMap", "weir/wal.(*offsetMap)"}},
	{"partitions", "delete unused topics, or use fewer partitions",
		[]string{"weir/broker/internal/replication/partition.", "weir/broker/internal/replication/replica.", "weir/wal."}},
	{"remote", "lower the cache sizes of tiered storage",
		[]string{"weir/broker/internal/remote/tier", "weir/broker/internal/replication/remotelog", "weir/broker/internal/remote/branch.", "weir/broker/internal/remote/kafkadata"}},
	{"http", "send fewer concurrent HTTP requests", []string{"weir/services/rest", "weir/services/console", "weir/security/web."}},
	{"requests", "use fewer connections or smaller requests, and remove the configs that override a budget",
		[]string{"weir/internal/sys/buffer.", "weir/protocol/record.", "weir/broker/internal/request/server.", "weir/broker/internal/request/api.", "weir/broker/internal/request/fetch."}},
	{name: stacks, remedy: "use fewer connections"},
	{name: tmpfs, remedy: "delete records or other files on the tmpfs, or use a volume on a disk"},
	{name: kernel, remedy: "use fewer connections, or lower socket.receive.buffer.bytes"},
	{name: otherProcesses, remedy: "run other programs outside the broker's container"},
	{name: other, remedy: "set http.pprof.enable and inspect /debug/pprof/heap"},
}

const (
	stacks         = "stacks"
	tmpfs          = "tmpfs"
	kernel         = "kernel"
	otherProcesses = "other_processes"
	other          = "other"
)

// Holders returns all holders, the largest first. The parts of the heap are estimated from the
// runtime's samples, of which there is one for each 512 KiB.
func (u Use) Holders() []Holder {
	sizes := map[string]int64{stacks: u.stacks, tmpfs: u.tmpfs, kernel: u.kernel,
		otherProcesses: u.otherProcesses, other: u.runtime + u.heap}
	for name, share := range sampleHeap() {
		n := int64(share * float64(u.heap))
		sizes[name] += n
		sizes[other] -= n
	}
	holders := make([]Holder, len(kinds))
	for i, k := range kinds {
		holders[i] = Holder{k.name, sizes[k.name], k.remedy}
	}
	slices.SortStableFunc(holders, func(a, b Holder) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return holders
}

// sampleHeap returns each holder's fraction of the live heap, as of a recent garbage collection.
func sampleHeap() map[string]float64 {
	var records []runtime.MemProfileRecord
	n, ok := runtime.MemProfile(nil, false)
	for !ok {
		records = make([]runtime.MemProfileRecord, n+16)
		n, ok = runtime.MemProfile(records, false)
	}
	shares, total := map[string]float64{}, 0.0
	for _, r := range records[:n] {
		if r.InUseObjects() <= 0 {
			continue
		}
		// The probability of a sample grows with the size of the object.
		size := float64(r.InUseBytes()) / float64(r.InUseObjects())
		bytes := float64(r.InUseBytes()) / -math.Expm1(-size/float64(runtime.MemProfileRate))
		shares[holderOfStack(r.Stack())] += bytes
		total += bytes
	}
	for name := range shares {
		shares[name] /= total
	}
	return shares
}

// module is the prefix of this module's packages. In a release, it is the repository's address.
var module = strings.TrimSuffix(reflect.TypeFor[Holder]().PkgPath(), "internal/sys/memuse")

// holderOfStack returns the holder of the innermost function that has one.
func holderOfStack(stack []uintptr) string {
	for frames, more := runtime.CallersFrames(stack), true; more; {
		var f runtime.Frame
		f, more = frames.Next()
		if name, isOwn := strings.CutPrefix(f.Function, module); isOwn {
			f.Function = "weir/" + name
		}
		for _, k := range kinds {
			if slices.ContainsFunc(k.functions, func(prefix string) bool { return strings.HasPrefix(f.Function, prefix) }) {
				return k.name
			}
		}
	}
	return other
}
