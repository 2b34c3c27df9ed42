package chaos

import (
	"context"
	"fmt"
	"math/rand"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
)

const (
	envChurn = "WEIR_COMPAT_CHURN" // duration of the test; the default is 30s

	churnGroups     = 10
	churnMembers    = 10 // members of a group, give or take one
	churnPartitions = 20
	// pause between two members that join or end, over all groups
	churnStep  = 400 * time.Millisecond
	churnPause = 10 * time.Millisecond // pause between two records
)

// A hundred consumers form ten groups, and every second group uses the consumer protocol. Members
// leave, die and are replaced while records arrive. Each group reads every record, and the broker's
// memory stops growing.
func TestChurn(t *testing.T) {
	lasts := span(t, envChurn, 30*time.Second)
	// Members that die leave fetch sessions behind, which stay until the cache is full. With the
	// default of 1,000 slots, the cache would still be growing at the end of the test.
	b := compat.Start(t, "max.incremental.fetch.session.cache.slots=200", "group.initial.rebalance.delay.ms=100", "group.min.session.timeout.ms=1000",
		"group.consumer.heartbeat.interval.ms=1000", "group.consumer.min.heartbeat.interval.ms=1000",
		"group.consumer.session.timeout.ms=6000", "group.consumer.min.session.timeout.ms=6000")
	topic := compat.CreateTopic(t, b, churnPartitions)
	seed := int64(testseed.Get(t))
	random := rand.New(rand.NewSource(seed))
	var groups []*crew
	for g := range churnGroups {
		c := &crew{addr: b.Addr, group: fmt.Sprintf("crew-%d", g), topic: topic, next: g%2 == 1}
		for range churnMembers {
			c.join(t)
		}
		groups = append(groups, c)
	}
	stop := make(chan struct{})
	var producer sync.WaitGroup
	var sent int
	producer.Go(func() { sent = produceSteadily(t, b.Addr, topic, stop) })

	var memory []sample
	start, measured := time.Now(), time.Time{}
	for n := 0; time.Since(start) < lasts; n++ {
		groups[random.Intn(churnGroups)].step(t, random)
		if time.Since(measured) > time.Second {
			measured = time.Now()
			memory = append(memory, sample{time.Since(start), residentKB(b.PID)})
		}
		time.Sleep(churnStep)
	}
	close(stop)
	producer.Wait()
	for _, c := range groups {
		c.await(t, sent)
	}
	for _, c := range groups {
		t.Logf("%s (consumer protocol: %v): %s", c.group, c.next, c)
		c.end()
	}
	checkMemory(t, b, memory, lasts)
}

// produceSteadily sends numbered records to all partitions until stop is closed, and returns their
// number.
func produceSteadily(t *testing.T, addr, topic string, stop <-chan struct{}) int {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.AlwaysRetryEOF())
	if err != nil {
		t.Error(err)
		return 0
	}
	defer client.Close()
	tick := time.NewTicker(churnPause)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-stop:
			if err := client.Flush(context.Background()); err != nil {
				t.Errorf("flush: %v", err)
			}
			return n
		case <-tick.C:
			record := &kgo.Record{Partition: int32(n % churnPartitions), Key: strconv.AppendInt(nil, int64(n), 10), Value: []byte("value")}
			client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Errorf("record %d: %v", n, err)
				}
			})
		}
	}
}

// crew is the members of a group, and the records that they have read.
type crew struct {
	addr, group, topic string
	next               bool // use the consumer protocol (KIP-848)

	members            []*member // only the test's goroutine uses these fields
	joined, left, died int

	mu    sync.Mutex
	seen  []uint16 // how often each record was read, by number
	count int      // number of different records
}

func (c *crew) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	more := 0
	for _, n := range c.seen {
		more += max(0, int(n)-1)
	}
	return fmt.Sprintf("read %d records, and %d records again; %d members joined, %d left, %d died", c.count, more, c.joined, c.left, c.died)
}

// member is a consumer that commits its offsets after each poll.
type member struct {
	client *kgo.Client
	line   compat.Lifeline
	stop   context.CancelFunc
	done   chan struct{}
}

func (c *crew) join(t *testing.T) {
	m := &member{done: make(chan struct{})}
	options := []kgo.Opt{kgo.SeedBrokers(c.addr), kgo.ConsumerGroup(c.group), kgo.ConsumeTopics(c.topic), kgo.DisableAutoCommit(),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.Dialer(m.line.DialContext), kgo.FetchMaxWait(time.Second), kgo.DisableClientMetrics(),
		kgo.AlwaysRetryEOF()}
	if c.next {
		options = append(options, kgo.ServerSideBalancer())
	} else {
		options = append(options, kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second), kgo.RebalanceTimeout(10*time.Second))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	m.client = client
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	c.joined++
	c.members = append(c.members, m)
	go func() {
		defer close(m.done)
		for ctx.Err() == nil {
			if fetches := client.PollFetches(ctx); fetches.NumRecords() > 0 {
				c.read(t, fetches)
				client.CommitUncommittedOffsets(ctx) // if a commit fails, a later one covers it
			}
		}
	}()
}

func (c *crew) read(t *testing.T, fetches kgo.Fetches) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fetches.EachRecord(func(r *kgo.Record) {
		n, err := strconv.Atoi(string(r.Key))
		if err != nil {
			t.Errorf("%s read a record that no producer sent: key %q", c.group, r.Key)
			return
		}
		if n >= len(c.seen) {
			c.seen = append(c.seen, make([]uint16, n+1000-len(c.seen))...)
		}
		if c.seen[n] == 0 {
			c.count++
		}
		c.seen[n]++
	})
}

// step makes a member join, leave or die.
func (c *crew) step(t *testing.T, random *rand.Rand) {
	if have := len(c.members); have < churnMembers || have == churnMembers && random.Intn(2) == 0 {
		c.join(t)
		return
	}
	i := random.Intn(len(c.members))
	m := c.members[i]
	c.members = slices.Delete(c.members, i, i+1)
	if random.Intn(2) == 0 {
		c.left++
		go m.leave()
		return
	}
	c.died++
	m.die()
}

// leave makes the member leave the group and closes its client.
func (m *member) leave() {
	m.stop()
	<-m.done
	m.client.Close()
}

// die closes the member's connections, as if its process had been killed, so that it can neither
// commit nor leave the group.
func (m *member) die() {
	m.line.Cut()
	go m.leave() // fails, but releases the client's resources
}

// await waits until the group has read all records.
func (c *crew) await(t *testing.T, sent int) {
	t.Helper()
	limit := time.After(3 * time.Minute)
	for {
		c.mu.Lock()
		have := c.count
		c.mu.Unlock()
		if have == sent {
			return
		}
		select {
		case <-limit:
			t.Errorf("%s: read %d of %d records within three minutes after the last was sent", c.group, have, sent)
			return
		// Poll, so that the consumers do nothing but count.
		case <-time.After(100 * time.Millisecond):
		}
	}
}

func (c *crew) end() {
	var all sync.WaitGroup
	for _, m := range c.members {
		all.Go(m.leave)
	}
	all.Wait()
}

// sample is the broker's memory at a time since the start of the test.
type sample struct {
	at time.Duration
	kb int
}

// residentKB returns the resident memory of a process, or 0 if the system does not report it.
func residentKB(pid int) int {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0
	}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "VmRSS:" {
			kb, _ := strconv.Atoi(fields[1])
			return kb
		}
	}
	return 0
}

// checkMemory compares the median of the fourth minute with the median of the last minute, if the
// test runs for at least five minutes.
func checkMemory(t *testing.T, b *compat.Broker, memory []sample, lasts time.Duration) {
	middle := func(from, to time.Duration) int {
		var in []int
		for _, s := range memory {
			if s.at >= from && s.at < to {
				in = append(in, s.kb)
			}
		}
		if len(in) == 0 {
			return 0
		}
		slices.Sort(in)
		return in[len(in)/2]
	}
	var line strings.Builder
	for from := time.Duration(0); from < lasts; from += time.Minute {
		fmt.Fprintf(&line, " %.1f", float64(middle(from, from+time.Minute))/1024)
	}
	t.Logf("resident memory in MiB, median of each minute:%s", line.String())
	if lasts < 5*time.Minute || b.IsKafka() || memory[0].kb == 0 {
		return
	}
	early, late := middle(3*time.Minute, 4*time.Minute), middle(lasts-time.Minute, lasts)
	if limit := early + early/10; late > limit {
		t.Errorf("resident memory grew from %d MiB after three minutes to %d MiB at the end", early>>10, late>>10)
	}
}
