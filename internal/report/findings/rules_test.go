package findings

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/internal/report/partitioner"
	"weir/internal/testkit/testseed"
)

var (
	javaClient = Client{"producer-1", "10.0.0.1", "apache-kafka-java"}
	rdClient   = Client{"rdkafka", "10.0.0.1", ""}
	orders     = Partition{"orders", 0}
)

// scene has rules with the default times, and a clock.
type scene struct {
	*testing.T
	*Rules
	now time.Time
}

func newScene(t *testing.T) *scene { return &scene{t, New(DefaultTimes), time.Unix(1e9, 0)} }

func (s *scene) pass(d time.Duration) { s.now = s.now.Add(d) }

// want checks that there is one finding with these parts, or none without parts.
func (s *scene) want(parts ...string) {
	s.Helper()
	all, _ := s.List(s.now)
	if len(all) != min(len(parts), 1) {
		s.Fatalf("the findings are %v, want %q", all, parts)
	}
	for _, part := range parts {
		if !strings.Contains(all[0].String(), part) {
			s.Fatalf("the finding is %v, want %q in it", all[0], part)
		}
	}
}

func TestTimeouts(t *testing.T) {
	s := newScene(t)
	timeout := Timeout{Group: "billing", GroupType: "classic", Client: Client{ID: "kafkajs\x1b"}, IsSession: true}
	for range 10 {
		s.pass(301 * time.Second)
		s.NoteTimeout(s.now, timeout)
		s.want()
	}
	s.NoteTimeout(s.now, timeout)
	s.want("warning member-timeouts", "3 times in 10 minutes", `"kafkajs\x1b"`, "sessionTimeout")
	timeout.GroupType = "consumer"
	s.NoteTimeout(s.now, timeout)
	s.want("4 times", "consumer.session.timeout.ms", "static member")
	if n := len(s.TakeNew()); n != 1 {
		t.Errorf("%d findings are new, want 1", n)
	}
	s.pass(time.Hour)
	s.want("4 times")
	s.pass(time.Second)
	s.want()
}

func TestTransactions(t *testing.T) {
	s := newScene(t)
	open := []Transaction{{Partition{"orders", 1}, 7, 20}, {orders, 7, 10}}
	s.EvaluateTransactions(s.now, open, nil)
	s.pass(59 * time.Second)
	s.EvaluateTransactions(s.now, open, nil)
	s.want()
	if ids := s.UnknownProducers(s.now); !slices.Equal(ids, []int64{7}) {
		t.Errorf("unknown producers: %v", ids)
	}
	s.NoteProducer(7, Producer{"payments", javaClient})
	s.pass(time.Second)
	for range 2 {
		s.EvaluateTransactions(s.now, open, nil)
		s.want("notice open-transaction", `transactional id "payments"`, "60 seconds", "offset 10 of partition 0")
		s.EvaluateTransactions(s.now, open, map[string]Client{"orders": rdClient})
		s.want("warning open-transaction", `"rdkafka"`, `"producer-1"`)
	}
	if n := len(s.TakeNew()); n != 1 {
		t.Errorf("%d findings are new, want 1", n)
	}
	s.EvaluateTransactions(s.now, []Transaction{{orders, 7, 30}}, nil) // the producer's next one
	s.want()
}

func (s *scene) writeKeys(c Client, partitions int32, from, to int, place func([]byte, int32) int32) {
	sample := KeySample{Topic: "orders", Partitions: partitions, Client: c}
	for i := from; i < to; i++ {
		key := fmt.Append(nil, "secret", i)
		sample.Add(key, place(key, partitions), int64(i))
	}
	s.NoteKeys(s.now, sample)
	s.EvaluateKeys(s.now)
}

func TestKeys(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	anywhere := func(_ []byte, n int32) int32 { return random.Int32N(n) }
	for name, write := range map[string]func(s *scene){
		"the same partitioner":    func(s *scene) { s.writeKeys(rdClient, 6, 0, 500, partitioner.Murmur2) },
		"other keys":              func(s *scene) { s.writeKeys(rdClient, 6, 500, 1000, partitioner.CRC32) },
		"another partition count": func(s *scene) { s.writeKeys(rdClient, 5, 0, 500, partitioner.CRC32) },
		"round robin":             func(s *scene) { s.writeKeys(rdClient, 6, 0, 500, anywhere) },
		"the same client":         func(s *scene) { s.writeKeys(javaClient, 6, 0, 500, partitioner.CRC32) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			s.writeKeys(javaClient, 6, 0, 500, partitioner.Murmur2)
			write(s)
			s.want()
		})
	}
	s := newScene(t)
	s.writeKeys(javaClient, 6, 0, 25_000, partitioner.Murmur2)
	s.writeKeys(rdClient, 6, 25_000, 75_000, partitioner.CRC32)
	s.want()
	s.writeKeys(javaClient, 6, 25_000, 50_000, partitioner.Murmur2)
	s.want("warning mixed-partitioners", `"producer-1"`, `"rdkafka"`, "partitioner=murmur2_random")
	s.writeKeys(rdClient, 6, 0, 10, partitioner.Murmur2)
	s.want()
}

func TestKeysExpireAnHourAfterTheLastMistake(t *testing.T) {
	s := newScene(t)
	s.writeKeys(rdClient, 6, 0, 10, partitioner.CRC32)
	for range 61 {
		s.writeKeys(javaClient, 6, 0, 10, partitioner.Murmur2)
		s.want("mixed-partitioners")
		s.pass(time.Minute)
	}
	s.want()
}

func TestProducerChurn(t *testing.T) {
	const settle = 10 * time.Second
	create := func(t *testing.T, n int, uses ...ProducerUse) *scene {
		s := newScene(t)
		for id := range n {
			for _, u := range uses {
				u.ID, u.Topic, u.Client = int64(id), "orders", javaClient
				u.Client.ID = fmt.Sprint("producer-", id)
				s.NoteProducerUse(s.now, u)
			}
		}
		if again := s.EvaluateProducers(s.now, settle); again && n < 100 {
			t.Error("a timer runs although no finding is possible")
		}
		s.want()
		s.pass(settle)
		s.EvaluateProducers(s.now, settle)
		return s
	}
	create(t, 99, ProducerUse{Records: 1, IsClosed: true}).want()
	create(t, 100, ProducerUse{Records: 5, IsClosed: true}, ProducerUse{Records: 5, IsClosed: true}).want()
	create(t, 100, ProducerUse{Records: 1, AtLeast: 10, IsClosed: true}).want()
	s := create(t, 100, ProducerUse{Records: 9, IsClosed: true})
	s.want("warning producer-churn", `"producer-*"`, "100 producers", "KafkaProducer")
	s.pass(9 * time.Minute)
	s.EvaluateProducers(s.now, settle)
	s.pass(52 * time.Minute)
	s.want()

	s = create(t, 100, ProducerUse{Records: 1}) // they may just have started
	s.want()
	s.pass(time.Minute)
	s.EvaluateProducers(s.now, settle)
	s.want("producer-churn")
	s.ForgetTopics(map[string]bool{"orders": true})
	s.EvaluateProducers(s.now, settle)
	s.want()
}

func TestStateIsBounded(t *testing.T) {
	s := newScene(t)
	for i := range 3 * maxPositions {
		name := fmt.Sprint(i)
		c, p := Client{ID: name}, Partition{Topic: name}
		s.NoteOffsetFetch(s.now, name, c, 1, p, -1)
		s.NoteLookup(s.now, NewReader(c, p), 1)
		s.NoteDelivery(s.now, NewReader(c, p), 0, false)
		s.NoteGroupLookup(s.now, name, c)
		s.NoteRejection(s.now, Rejection{Topic: name}, "")
		s.NoteProducer(int64(i), Producer{name, c})
		s.NoteProducerUse(s.now, ProducerUse{ID: int64(i), Records: 1})
		s.NoteKeys(s.now, KeySample{Topic: fmt.Sprint(i % 1000), Client: c})
		s.NoteTimeout(s.now, Timeout{Group: fmt.Sprint(i / 10)})
	}
	for i, n := range [][2]int{
		{s.positions.len(), 50_000}, {s.readers.len(), 20_000}, {s.producers.len(), 4000}, {s.newProducers.len(), 10_000},
		{s.deliveries.len(), 20_000}, {s.groupUsers.len(), 2000}, {s.rejections.len(), 1000},
		{s.writers.len(), 400}, {s.timeouts.len(), 2000}, {s.findings.len(), 4000}, {len(s.fresh), 1000},
	} {
		if n[0] > n[1] {
			t.Errorf("table %d has %d entries, want at most %d", i, n[0], n[1])
		}
	}
	if _, overflowed := s.List(s.now); !overflowed {
		t.Error("the list is not reported as partial")
	}
}

func TestLibraries(t *testing.T) {
	for c, want := range map[Client]library{
		{ID: "app"}: java,
		{ID: "rdkafka", Software: "apache-kafka-java"}:  java,
		{ID: "app", Software: "confluent-kafka-python"}: librdkafka,
		{ID: "app", Software: "librdkafka"}:             librdkafka,
		{ID: "kafkajs"}:                                 kafkaJS,
		{ID: "app", Software: "sarama"}:                 sarama,
		{ID: "app", Software: "kgo"}:                    franzGo,
		{ID: "backgound"}:                               java,
		{ID: "kafka-python-producer-1"}:                 kafkaPython,
	} {
		if got := c.library(); got != want {
			t.Errorf("%+v has library %d, want %d", c, got, want)
		}
	}
}

func TestEachNameCanBeMuted(t *testing.T) {
	for _, s := range config.Settings(config.BrokerScope) {
		if s.Name == "findings.muted" {
			if fmt.Sprint(s.Rule.Words) != fmt.Sprint(Names) {
				t.Errorf("the setting allows %v, and the names are %v", s.Rule.Words, Names)
			}
			return
		}
	}
	t.Error("there is no setting")
}

// A proxy renames and removes entries without knowing findings.
func TestFindingsFollowTheirEntries(t *testing.T) {
	all := []Finding{{Name: StuckOffset, Group: "a.billing"}, {Name: StuckOffset, Group: "b.billing"}, {Name: ProducerChurn, Topic: "a.orders"}}
	groups, topics := NewGroupsResponse(5, all, Status{}), NewTopicsResponse(0, all, Status{Gaps: []string{"gap"}})
	groups.Groups = groups.Groups[:1]
	groups.Groups[0].Group, topics.Topics[0].Topic = "billing", new("orders")
	for resp, want := range map[kmsg.Response]string{groups: `group "billing"`, topics: `topic "orders"`} {
		got, status, err := Attached(resp)
		if err != nil || status == nil || len(got) != 1 || got[0].Subject() != want {
			t.Errorf("got %v, %v, %v, want %s", got, status, err, want)
		}
	}
	if _, status, _ := Attached(&kmsg.ListGroupsResponse{}); status != nil {
		t.Error("Kafka's response has a status")
	}
}

func TestFindingsLoseTheTenantsPrefix(t *testing.T) {
	stuck := stuckFinding("a.billing", "a.orders", []stuckPartition{{position: &position{}}})
	groups := NewGroupsResponse(5, []Finding{stuck}, Status{})
	groups.Groups[0].Group = "billing"
	got, _, _ := Attached(groups)
	if got[0].Topic != "orders" || !strings.Contains(got[0].Fix, "weir consume orders ") {
		t.Errorf("got %v", got)
	}
	topics := NewTopicsResponse(0, []Finding{{Topic: "a.orders", TransactionalID: "a.payments"}}, Status{})
	topics.Topics[0].Topic = new("orders")
	if got, _, _ = Attached(topics); got[0].TransactionalID != "payments" {
		t.Errorf("got %v", got)
	}
}
