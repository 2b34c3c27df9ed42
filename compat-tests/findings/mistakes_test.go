package findings

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// stage is a cluster, with a client that makes no mistakes.
type stage struct {
	*testing.T
	brokers compat.Cluster
	own     *kgo.Client
	admin   *kadm.Client
}

func newStage(t *testing.T, brokers int, settings ...string) *stage {
	s := &stage{T: t, brokers: compat.StartCluster(t, compat.ClusterConfig{Brokers: brokers, Settings: settings})}
	s.own = connect(t, s.brokers.Seeds(), kgo.ClientID("test"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s.admin = kadm.NewClient(s.own)
	return s
}

const partitions = 3

func (s *stage) createTopic(name string, configs map[string]*string) string {
	_, err := s.admin.CreateTopic(compat.WaitContext(s), partitions, int16(len(s.brokers)), configs, name)
	check(s.T, err)
	compat.AwaitTopics(s, s.own, name)
	return name
}

// write writes n records to each partition.
func (s *stage) write(topic string, n int) {
	var records []*kgo.Record
	for i := range n * partitions {
		records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte("one two")})
	}
	check(s.T, s.own.ProduceSync(compat.WaitContext(s), records...).FirstErr())
}

// commitStart commits offset 0 for the group that has the name of a topic.
func (s *stage) commitStart(topic string) {
	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.AddOffset(topic, p, 0, -1)
	}
	committed, err := s.admin.CommitOffsets(compat.WaitContext(s), topic, offsets)
	check(s.T, errors.Join(err, committed.Error()))
}

// logged returns the findings in the logs of all brokers.
func (s *stage) logged() (lines []string) {
	for _, b := range s.brokers {
		for line := range strings.Lines(b.Log()) {
			if strings.Contains(line, "client finding") {
				lines = append(lines, line)
			}
		}
	}
	return lines
}

// await calls step until it returns true.
func (s *stage) await(what string, step func() bool) {
	s.Helper()
	for ctx := compat.WaitContext(s); !step(); time.Sleep(200 * time.Millisecond) { // the brokers do not notify
		if ctx.Err() != nil {
			s.Fatalf("timeout while waiting for %s; the findings are:\n%s", what, strings.Join(s.logged(), ""))
		}
	}
}

// Each finding appears when each library makes the mistake, with the advice for that library.
func TestMistakes(t *testing.T) {
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers, " brokers"), func(t *testing.T) {
			s := newStage(t, brokers, "findings.stall.ms=3000", "group.min.session.timeout.ms=1000",
				"group.initial.rebalance.delay.ms=0", "group.consumer.min.heartbeat.interval.ms=300",
				"group.consumer.heartbeat.interval.ms=300", "log.retention.check.interval.ms=500")
			all := clients(t, s.brokers.Seeds())
			var missing [][]string
			var growing []string
			for library := range all {
				want, grows := s.makeMistakes(library, all)
				missing, growing = append(missing, want...), append(growing, grows...)
			}
			defer func() { t.Logf("still missing: %q", missing) }()
			s.await("all findings", func() bool {
				for _, topic := range growing {
					s.write(topic, 1)
				}
				lines := s.logged()
				missing = slices.DeleteFunc(missing, func(parts []string) bool {
					return slices.ContainsFunc(lines, func(line string) bool {
						return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
					})
				})
				return len(missing) == 0
			})
			if text := strings.Join(s.logged(), ""); strings.Contains(text, "secret") {
				t.Errorf("the log has a key:\n%s", text)
			} else {
				t.Log(text)
			}
		})
	}
}

// makeMistakes returns the parts of each expected line in the log, and the topics that need new records.
func (s *stage) makeMistakes(library string, all map[string]client) (want [][]string, growing []string) {
	c := all[library]
	advice := func(javaAndLibrdkafka, franz string) string {
		if library == "franz-go" {
			return franz
		}
		return javaAndLibrdkafka
	}
	mistake := func(name, finding string, configs map[string]*string, parts ...string) string {
		name = s.createTopic(library+"-"+name, configs)
		want = append(want, append(parts, "finding="+finding+" ", "="+name+" "))
		return name
	}

	name := mistake("churn", "producer-churn", nil, advice("roducer, and reuse it", "kgo.Client"))
	c("churn", name)

	name = mistake("slow", "member-timeouts", nil, advice("max.poll.interval.ms", "kgo.SessionTimeout"))
	c("consume", name, name, "slow")
	if library != "franz-go" {
		name = mistake("slow-848", "member-timeouts", nil, "max.poll.interval.ms")
		c("consume", name, name, "slow-848")
	}

	name = mistake("latest", "starts-at-end", nil, advice("auto.offset.reset=earliest", "kgo.ConsumeResetOffset"))
	s.write(name, 4)
	c("consume", name, name, "default")

	name = mistake("idle", "uneven-members", nil, "1 of 4 members", advice("group.id", "kgo.ConsumerGroup"))
	for range partitions + 1 {
		c("consume", name, name, "earliest")
	}
	other := name
	name = mistake("shared-group", "uneven-members", nil, "different topics")
	c("consume", name, name, "earliest")
	c("consume", name, other, "earliest")

	short := map[string]*string{"retention.ms": new("500"), "segment.ms": new("500")}
	name = mistake("paused", "retention-loss", short, "retention.ms")
	s.commitStart(name)
	c("consume", name, name, "paused")
	growing = append(growing, name)

	name = mistake("returns", "retention-loss", short, "retention.ms")
	s.commitStart(name)
	s.write(name, 5)
	s.await("retention", func() bool {
		starts, err := s.admin.ListStartOffsets(compat.WaitContext(s), name)
		return err == nil && starts[name][0].Offset == 5
	})
	c("consume", name, name, "earliest")

	name = mistake("stuck", "stuck-offset", nil, "the record at offset 0", advice("enable.auto.commit", "kgo.DisableAutoCommit"))
	s.commitStart(name)
	c("consume", name, name, "no-commits")
	growing = append(growing, name)

	name = mistake("open", "open-transaction", nil, "WARN", "transactional_id="+library+"-open",
		advice("transaction.timeout.ms", "kgo.TransactionTimeout"))
	c("consume", name, name, "read-committed")
	c("begin", name)

	name = mistake("keys", "mixed-partitioners", nil, "partitioner=murmur2_random")
	c("keys", name)
	all[map[bool]string{true: "java", false: "librdkafka"}[library == "librdkafka"]]("keys", name)
	return want, growing
}
