package commands

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
	"weir/client/jsonline"
	"weir/client/peek"
	"weir/internal/report/partitioner"
	"weir/internal/testkit/testwait"
)

func init() { peek.SampleTime = time.Minute } // the machine may be busy

// writeKeys creates a topic with 20 keys of an application, and returns them as lines.
func (s shell) writeKeys(topic string, k partitioner.Kind) (lines string) {
	s.create(topic, 6)
	var all []*kgo.Record
	for i := range 20 {
		key := fmt.Append(nil, "user", i)
		all = append(all, &kgo.Record{Topic: topic, Key: key, Value: []byte("x"), Partition: k.Partition(key, 6)})
		lines += string(key) + "\n"
	}
	if err := s.client(kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(s.Context(), all...).FirstErr(); err != nil {
		s.Fatal(err)
	}
	return lines
}

// wantTombstones checks that a topic has tombstones for the keys of writeKeys, where k puts them.
func (s shell) wantTombstones(topic string, k partitioner.Kind) {
	s.Helper()
	c := s.client(kgo.ConsumeTopics(topic))
	for found, ctx := 0, testwait.Context(s); found < 20; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			s.Fatal(err)
		}
		fetches.EachRecord(func(r *kgo.Record) {
			if r.Value != nil {
				return
			}
			if found++; r.Partition != k.Partition(r.Key, 6) {
				s.Errorf("topic %s has the tombstone of %s in partition %d", topic, r.Key, r.Partition)
			}
		})
	}
}

func TestProduceFollowsThePartitioner(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	for _, k := range partitioner.Kinds {
		topic := string(k)
		said := sh.produce(sh.writeKeys(topic, k), Writing{Topic: topic, Tombstone: true})
		if strings.Contains(said, "using "+topic+"'s partitioner") != (k != partitioner.Java) {
			t.Errorf("%s: %s", k, said)
		}
		sh.wantTombstones(topic, k)
	}
	sh.produce(sh.writeKeys("chosen", partitioner.Librdkafka), Writing{Topic: "chosen", Tombstone: true, Partitioner: partitioner.Sarama})
	sh.wantTombstones("chosen", partitioner.Sarama)
}

func TestProduceWithoutReadDoesNotFetch(t *testing.T) {
	t.Parallel()
	b := brokertest.Start(t, brokertest.Set("allow.everyone.if.no.acl.found", "true"),
		brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"))
	sh := shell{t, Options{Server: b.Addr()}}
	keys := sh.writeKeys("t", partitioner.Librdkafka)
	acl := kadm.NewACLs().Topics("t").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite).
		Allow("User:ANONYMOUS").AllowHosts()
	if _, err := kadm.NewClient(sh.client()).CreateACLs(t.Context(), acl); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(testwait.Context(t))
	defer cancel()
	requests, _ := b.Trace(ctx, "weir")
	sh.want(sh.produce(keys, Writing{Topic: "t", Tombstone: true}), sh.Server+": 20 records written to topic t\nerror: <nil>")
	for r := range requests {
		if r.API == "Fetch" || r.API == "ListOffsets" {
			t.Errorf("the command has sent %s", r.API)
		}
		if r.API == "Produce" {
			return
		}
	}
	t.Error("the trace has no Produce request")
}

func TestProduceDoesNotWaitForTheSample(t *testing.T) {
	defer func(before time.Duration) { peek.SampleTime = before }(peek.SampleTime)
	peek.SampleTime = 0
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	said := sh.produce(sh.writeKeys("t", partitioner.Librdkafka), Writing{Topic: "t", Tombstone: true})
	sh.want(said, sh.Server+": 20 records written to topic t\nerror: <nil>")
	sh.wantTombstones("t", partitioner.Java)
}

func TestProduceStopsAtPlainText(t *testing.T) {
	defer func(before time.Duration) { schemaLookupTime = before }(schemaLookupTime)
	schemaLookupTime = time.Minute
	sh, _ := startReportingBroker(t)
	sh.create("_schemas", 1)
	sh.create("orders", 1)
	said := sh.produce("\x00\x00\x00\x00\x01\x02\na\nb\n", Writing{Topic: "orders", Key: []byte("k")})
	sh.contains(said, "error: line 2: the value has no schema id, although subject orders-value", "--verbatim", "1 record written")
	sh.contains(sh.produce("a\n", Writing{Topic: "orders", Verbatim: true}), "1 record written", "error: <nil>")
	sh.contains(sh.produce("", Writing{Topic: "orders", Key: []byte("k"), Tombstone: true}), "1 record written", "error: <nil>")
}

func TestProduceAnEmptyFile(t *testing.T) {
	t.Parallel()
	sh, path := shell{t, Options{Server: brokertest.Start(t).Addr()}}, filepath.Join(t.TempDir(), "empty")
	sh.contains(sh.produce("", Writing{Topic: "t", ValueFile: path}), "error: --value-file: open ")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	sh.contains(sh.produce("ignored\nlines\n", Writing{Topic: "t", ValueFile: path}), "1 record written")
	sh.JSON = true
	got, _ := sh.consume(Reading{Topic: "t"})
	sh.contains(got, `"value":""}`)
}

// One fetch returns only three of these records per partition.
func TestProduceSamplesLargeRecords(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	sh.create("t", 2)
	c := sh.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	for i := range partitioner.MinKeys {
		key := fmt.Append(nil, "user", i)
		r := &kgo.Record{Topic: "t", Key: key, Value: make([]byte, 300_000), Partition: partitioner.CRC32(key, 2)}
		if err := c.ProduceSync(t.Context(), r).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	sh.contains(sh.produce("user1\n", Writing{Topic: "t", Tombstone: true}), "using librdkafka's partitioner")
}

// One record of another client spoils the proof.
func TestProduceStopsWhereKeysMayMiss(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	keys := sh.writeKeys("t", partitioner.Librdkafka)
	sh.produce("x\n", Writing{Topic: "t", Key: []byte("user1"), Partition: new((partitioner.CRC32([]byte("user1"), 6) + 1) % 6)})
	sh.contains(sh.produce(keys, Writing{Topic: "t", Tombstone: true}), "error: line 1: ", "may miss", "--partitioner", "0 records written")
	said := sh.produce(keys, Writing{Topic: "t", Tombstone: true, Partitioner: partitioner.Librdkafka})
	sh.want(said, sh.Server+": 20 records written to topic t\nerror: <nil>")
	sh.contains(sh.produce("x\n", Writing{Topic: "t", Key: []byte("k")}), "warning: ", "may miss", "1 record written")
	said = sh.produce(sh.writeKeys("java", partitioner.Java), Writing{Topic: "java", Tombstone: true})
	sh.want(said, sh.Server+": 20 records written to topic java\nerror: <nil>")
}

// A single key is too few to switch the partitioner, but can contradict it.
func TestProduceStopsAtAnUpdateOfACompactedTopic(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t, brokertest.Set("log.cleanup.policy", "compact")).Addr()}}
	sh.create("t", 6)
	key := []byte("user1")
	sh.produce("old\n", Writing{Topic: "t", Key: key, Partition: new((partitioner.Murmur2(key, 6) + 1) % 6)})
	sh.contains(sh.produce("new\n", Writing{Topic: "t", Key: key}), "error: line 1: ", "--partition NUMBER", "0 records written")
}

func TestProduceStopsAtAnotherPartitionerInTheClientFile(t *testing.T) {
	t.Parallel()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr(), Config: filepath.Join(t.TempDir(), "kcat.conf")}}
	if err := os.WriteFile(sh.Config, []byte("topic.partitioner=consistent_random\ndelivery.timeout.ms=0\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	sh.create("t", 2)
	sh.contains(sh.produce("x\n", Writing{Topic: "t", Key: []byte("k")}), "does not apply topic.partitioner=consistent_random", "0 records written")
	sh.contains(sh.produce("x\n", Writing{Topic: "t", Key: []byte("k"), Partitioner: partitioner.Librdkafka}), "error: <nil>")
	sh.contains(sh.produce("x\n", Writing{Topic: "t"}), "error: <nil>")
}

func TestProduceStopsAtDoubtfulEncodings(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rules := `{"id":1`
		if strings.Contains(r.URL.Path, "checked") || strings.HasSuffix(r.URL.Path, "/2") {
			rules = `{"id":2,"ruleSet":{"domainRules":[{"name":"positive","type":"CEL"}]}`
		}
		fmt.Fprintf(w, `%s,"schema":%q}`, rules, `{"type":"bytes","logicalType":"decimal","precision":12,"scale":2}`)
	}))
	defer registry.Close()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	encode := func(topic, input string, intent jsonline.Intent) string {
		what := Writing{Topic: topic, Intent: intent}
		what.UseSchemas, what.URLs = true, registry.URL
		return sh.produce(input, what)
	}
	sh.contains(encode("t", "1\n\"12.50\"\n", jsonline.Intent{}), "error: line 2: ", "--readable", "--standard", "1 record written")
	sh.contains(encode("t", `"12.50"`, jsonline.Intent{Standard: true}), "error: <nil>")
	sh.contains(encode("checked", "1", jsonline.Intent{}), "may violate them: positive", "--ignore-rules", "0 records written")
	sh.contains(encode("checked", "1", jsonline.Intent{IgnoreRules: true}), "error: <nil>")
	sh.JSON = true
	sh.contains(encode("t", `{"value":"12.50","form":"standard"}`, jsonline.Intent{}), "error: <nil>")
}

// The schema accepts arrays, but its sample is none, and it rejects an empty one.
func TestProduceAnArrayThatFitsTheSchema(t *testing.T) {
	t.Parallel()
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"id":1,"schemaType":"JSON","schema":%q}`, `{"anyOf":[{"type":"string"},{"type":"array","minItems":2}]}`)
	}))
	defer registry.Close()
	sh := shell{t, Options{Server: brokertest.Start(t).Addr()}}
	what := Writing{Topic: "t"}
	what.UseSchemas, what.URLs = true, registry.URL
	for input, want := range map[string]string{`["a","b","c"]`: " 1 record", "[\n1, 2]\n\"a\"": " 2 records", "": " 0 records",
		`"a"` + "\n" + `"b"`: " 2 records"} {
		sh.contains(sh.produce(input, what), want+" written to topic t\nerror: <nil>")
	}
}
