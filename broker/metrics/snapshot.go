package metrics

import (
	"slices"
	"strconv"
	"sync"
	"time"

	"weir/controller"
	"weir/internal/report/findings"
	"weir/internal/report/nodehealth"
	"weir/internal/report/reach"
	"weir/internal/sys/budget"
)

// Snapshot is the state of a broker during a scrape.
type Snapshot struct {
	Now       time.Time
	NodeID    int32
	Ready     bool  // clients can produce
	Leader    int32 // the active controller, or -1
	Image     *controller.Image
	Quorum    *Quorum // nil unless the node is a controller
	Changes   *Changes
	Topics    []TopicTotals
	Deleted   Totals         // counts of deleted topics
	Remote    []RemoteTotals // nil without tiered storage
	Tiered    []TieredPartition
	Tasks     *RemoteTasks // nil without tiered storage
	Replicas  []Replica
	Dirs      []Dir
	Repairs   Repairs
	Findings  []findings.Finding
	Requests  *Requests
	Budget    *budget.Budget
	Recent    *Recent
	Listeners []Listener
	Throttled []Throttle
	Groups    []Group
	Clients   []Client
	Spans     *Spans // nil if the broker exports no spans
	System    System

	Version     string // of Weir, or ""
	Health      nodehealth.Report
	Unreachable []reach.Failure

	WaitingRepairs controller.WaitingRepairs
	SetAsideBytes  *int64 // nil if unknown

	Voters        []int32
	Certificates  []Certificate
	FetchSessions int
	// OmitPartitions leaves out all metrics with the label partition.
	OmitPartitions bool

	missing                 []string // see Collect
	sinceStart, lastMinutes []requestTimes
	reads, recentReads      requestTimes // from tiered storage
	led                     []*Replica
	total                   Totals
	idle                    float64 // see Recent.idle
}

// Recent has the values of earlier scrapes that a scrape needs. The caller keeps it between
// scrapes. The zero value is ready to use.
type Recent struct {
	mu         sync.Mutex
	window     timeWindow
	reads      timeWindow // from tiered storage
	cpuSeconds float64
	scrapedAt  time.Time

	parts parts
}

// Spans counts the spans for an OpenTelemetry collector.
type Spans struct{ Exported, Dropped int64 }

// Quorum is the state of the metadata quorum on a controller.
type Quorum struct {
	Epoch     int32
	End, High int64
}

// TopicTotals are the counts of one topic.
type TopicTotals struct {
	Name string
	Totals
}

// Replica is a partition that has a replica on this broker.
type Replica struct {
	Topic  string
	ID     int32
	MinISR int32
	Meta   *controller.Partition
	Size   int64 // -1 if it is unknown
	// Offline is set if the log directory is offline.
	Offline bool
	// Start and End are offsets, and High is the high watermark. They are -1 if the log has not
	// been loaded since the start.
	Start, End, High int64
	// RetentionPercent is the size of the log as a percentage of retention.bytes.
	RetentionPercent int64
	// HeldBack is the number of expired tombstones and markers that other replicas still need.
	HeldBack int64
	// Followers is empty unless this broker leads the partition.
	Followers []Follower

	labels string
}

// Certificate is the certificate of a listener that expires first.
type Certificate struct {
	Listener string
	Expires  time.Time
}

// Dir is a log directory.
type Dir struct {
	Path        string
	Online      bool
	Total, Free int64 // bytes of the file system, or -1
	Stray       int64 // bytes of stray logs, or -1
}

// Listener counts the connections of a listener.
type Listener struct {
	Name           string
	Open, Accepted int64
}

// Throttle is the time that clients had to wait because of a quota.
type Throttle struct {
	Quota   string
	Seconds float64
}

// Group is a group that this broker coordinates.
type Group struct {
	ID, Type, State string
	Members         int
	Offsets         []Offset // those of a topic follow each other
	// Uncommitted has the other partitions of its topics. Their Committed is the log start offset, or -1 if that is unknown.
	Uncommitted []Offset
}

// Offset is an offset that a group has committed.
type Offset struct {
	Topic     string
	Partition int32
	Committed int64
	End       int64 // the end of the partition for consumers, or -1 if it is not known
}

// lag returns the number of records after the committed offset, or -1 if the end is not known.
func (o *Offset) lag() int64 {
	if o.End < 0 || o.Committed < 0 {
		return -1
	}
	return max(o.End-o.Committed, 0)
}

// prepare computes the values that several metrics need.
func (s *Snapshot) prepare() {
	s.sinceStart = s.Requests.readTimes()
	s.Recent.mu.Lock()
	s.lastMinutes = s.Recent.window.lastMinutes(s.Now, s.sinceStart)
	s.idle = s.Recent.idleShare(s)
	if s.Tasks != nil {
		s.reads.addHistogram(s.Tasks.Reads)
		s.recentReads = s.Recent.reads.lastMinutes(s.Now, []requestTimes{s.reads})[0]
	}
	s.Recent.mu.Unlock()
	s.total = s.Deleted
	for i := range s.Topics {
		for j, n := range s.Topics[i].Totals {
			s.total[j] += n
		}
	}
	for i := range s.Replicas {
		r := &s.Replicas[i]
		r.labels = `topic="` + r.Topic + `",partition="` + strconv.Itoa(int(r.ID)) + `"`
		if r.Meta.Leader == s.NodeID {
			s.led = append(s.led, r)
		}
	}
}

// underReplicated reports whether a replica is out of sync. Replicas that a reassignment adds do
// not count.
func (r *Replica) underReplicated() bool {
	return len(r.Meta.ISR) < len(r.Meta.Replicas)-len(r.Meta.Adding)
}

// minISR returns min.insync.replicas, but at most the number of replicas, as the leader counts them.
func (r *Replica) minISR() int {
	replicas := len(r.Meta.Replicas)
	if r.Meta.IsReplacing() {
		replicas--
	}
	return min(int(r.MinISR), replicas)
}

// countLed returns the number of partitions led by this broker for which is returns true.
func (s *Snapshot) countLed(matches func(r *Replica) bool) (n float64) {
	for _, r := range s.led {
		if matches(r) {
			n++
		}
	}
	return n
}

// countLeaderless returns the number of partitions in the cluster without a leader.
func (s *Snapshot) countLeaderless() (n float64) {
	for t := range s.Image.Topics() {
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				n++
			}
		}
	}
	return n
}

// countImbalanced returns the number of partitions in the cluster whose leader is not the preferred
// replica.
func (s *Snapshot) countImbalanced() (n float64) {
	for t := range s.Image.Topics() {
		for _, p := range t.Partitions {
			if len(p.Replicas) > 0 && p.Leader != p.Replicas[0] {
				n++
			}
		}
	}
	return n
}

// countBrokers returns the numbers of active and of fenced brokers.
func (s *Snapshot) countBrokers() (active, fenced float64) {
	for _, b := range s.Image.Brokers() {
		if b.Fenced {
			fenced++
		} else {
			active++
		}
	}
	return active, fenced
}

// idleShare returns the share of CPU time that the broker has not used since the previous scrape,
// from 0 to 1.
func (r *Recent) idleShare(s *Snapshot) float64 {
	passed := s.Now.Sub(r.scrapedAt).Seconds()
	used := s.System.CPUSeconds - r.cpuSeconds
	first := r.scrapedAt.IsZero()
	r.scrapedAt = s.Now
	r.cpuSeconds = s.System.CPUSeconds
	if first || passed <= 0 || s.System.CPUs == 0 {
		return 1
	}
	return max(0, min(1, 1-used/passed/float64(s.System.CPUs)))
}

// countStates counts the groups by state.
func (s *Snapshot) countStates() (names []string, count map[string]int) {
	count = map[string]int{}
	for i := range s.Groups {
		count[s.Groups[i].State]++
		if count[s.Groups[i].State] == 1 {
			names = append(names, s.Groups[i].State)
		}
	}
	slices.Sort(names)
	return names, count
}
