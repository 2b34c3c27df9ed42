package agreement

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/clients"
	"weir/compat-tests/internal/packages"
)

func TestMain(m *testing.M) { compat.Main(m) }

// An order has its number as a long key, which begins like a schema id. Order i is placed i minutes after noon.
const (
	orders   = 20
	firstKey = 20_000_000
	schema   = `{"type":"record","name":"Order","fields":[{"name":"total","type":"long"},
		{"name":"placed","type":{"type":"long","logicalType":"timestamp-millis"}}]}`
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func placed(i int) time.Time { return noon.Add(time.Duration(i) * time.Minute) }

func key(i int) string { return strconv.Itoa(firstKey + i) }

// value returns an order in Avro, with the id of the broker's only schema.
func value(i int) []byte {
	return binary.AppendVarint(binary.AppendVarint([]byte{0, 0, 0, 0, 1}, int64(i)), placed(i).UnixMilli())
}

// shop has what one client library has written.
type shop struct {
	topic, group string
	partitions   []string // of each order
	control      control
}

// tasks that write come last, because the others count the records.
var tasks = []struct {
	name string
	run  func(*testing.T, frontEnd, *shop)
}{
	{"read", finds("", 0, orders)},
	{"search a long key", finds("@key = "+key(3), 3, 4)},
	{"search a number", finds("total >= 5 and total < 12", 5, 12)},
	{"search a time", finds("placed > "+placed(14).Format(time.RFC3339), 15, orders)},
	{"search an epoch number", finds(fmt.Sprint("placed <= ", placed(6).UnixMilli()), 0, 7)},
	{"lag", func(t *testing.T, f frontEnd, s *shop) {
		if got := f.lag(t, s.group); got != strconv.Itoa(unread) {
			t.Errorf("the lag is %s, want %d", got, unread)
		}
	}},
	{"produce", writes(func(i int) (string, []byte) {
		return fmt.Sprintf(`{"total":%d,"placed":%q}`, i, placed(i).Format(time.RFC3339)), value(i)
	})},
	{"tombstone", writes(func(int) (string, []byte) { return "", nil })},
}

// finds expects a filter to select the orders from first to before end.
func finds(where string, first, end int) func(*testing.T, frontEnd, *shop) {
	return func(t *testing.T, f frontEnd, s *shop) {
		var want []string
		for i := first; i < end; i++ {
			want = append(want, key(i))
		}
		if got := slices.Sorted(slices.Values(f.keys(t, s.topic, where))); !slices.Equal(got, want) {
			t.Errorf("got the keys %q, want %q", got, want)
		}
	}
}

// writes expects each order to get the key, the value and the partition that the client has given it.
func writes(order func(i int) (readable string, stored []byte)) func(*testing.T, frontEnd, *shop) {
	return func(t *testing.T, f frontEnd, s *shop) {
		before := s.stored(t)
		for i := range orders {
			readable, _ := order(i)
			f.produce(t, s.topic, key(i), readable)
		}
		after := s.stored(t)
		for i := range orders {
			_, stored := order(i)
			want := describe(s.partitions[i], binary.BigEndian.AppendUint64(nil, uint64(firstKey+i)), stored)
			if n := after[want] - before[want]; n != 1 {
				t.Errorf("there are %d new records %s", n, want)
			}
		}
	}
}

func describe(partition string, key, value []byte) string {
	return fmt.Sprintf("in partition %s with key %x and value %#v", partition, key, value)
}

// stored counts the topic's records by their description.
func (s *shop) stored(t *testing.T) map[string]int {
	counts := map[string]int{}
	for _, r := range decode[struct {
		Records []struct {
			Partition json.Number
			Key       []byte `json:"key_base64"`
			Value     []byte `json:"value_base64"`
		}
	}](t, s.control.call(t, "/records/read", `{"topic":%q}`, s.topic)).Records {
		counts[describe(r.Partition.String(), r.Key, r.Value)]++
	}
	return counts
}

func TestAgreement(t *testing.T) {
	java := exec.Command(filepath.Join("..", "java", "programs.sh"), "LongKeys")
	python := exec.Command("python3", "-S", filepath.Join("testdata", "long_keys.py"))
	python.Env = append(os.Environ(), "PYTHONPATH="+packages.Pip(t, packages.ConfluentKafka))
	for _, library := range []struct {
		client, partitioner string
		writer              *exec.Cmd
	}{{"java-4.4", "murmur2", java}, {"confluent-kafka", "crc32", python}} {
		t.Run(library.client, func(t *testing.T) {
			b := start(t)
			s := &shop{topic: "orders", group: "billing", control: control{b, library.partitioner}}
			s.writeOrders(t, library.writer)
			s.fallBehind(t, library.client)
			for _, task := range tasks {
				for _, f := range []frontEnd{commands{b}, console{b}, s.control} {
					if f == s.control && strings.HasPrefix(task.name, "search") { // the control API has no filters
						continue
					}
					t.Run(task.name+"/"+strings.TrimPrefix(fmt.Sprintf("%T", f), "agreement."), func(t *testing.T) { task.run(t, f, s) })
				}
			}
		})
	}
}

func start(t *testing.T) (b broker) {
	cmd := weir(t, "broker", "--ephemeral", "--set", "num.partitions=5")
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir())
	_, _ = cmd.StdinPipe() // the broker ends with its input; only a started command fails here
	out, _ := cmd.StdoutPipe()
	compat.Begin(t, cmd)
	if err := json.NewDecoder(out).Decode(&b); err != nil {
		t.Fatal(err)
	}
	return b
}

func (s *shop) writeOrders(t *testing.T, writer *exec.Cmd) {
	file := filepath.Join(t.TempDir(), "order.avsc")
	if err := os.WriteFile(file, []byte(schema), 0o600); err != nil {
		t.Fatal(err)
	}
	commands{s.control.broker}.run(t, "", "schemas", "register", s.topic+"-value", file)
	s.control.call(t, "/topics/create", `{"topic":%q}`, s.topic)
	var lines strings.Builder
	for i := range orders {
		fmt.Fprintf(&lines, "%s %x\n", key(i), value(i))
	}
	writer.Args = append(writer.Args, s.control.Address, s.topic)
	if s.partitions = strings.Fields(string(run(t, writer, lines.String()))); len(s.partitions) != orders {
		t.Fatalf("the writer has printed %q", s.partitions)
	}
}

const unread = 7

// fallBehind lets a client's group commit all partitions of another topic, and then writes unread records.
func (s *shop) fallBehind(t *testing.T, name string) {
	const topic, read = "invoices", 60
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), compat.WaitLimit)
	defer cancel()
	var records []clients.Record
	for i := range read {
		records = append(records, clients.Record{Key: key(i), Value: "v"})
	}
	s.control.call(t, "/topics/create", `{"topic":%q}`, topic)
	all, target := clients.All(), clients.Target{Bootstrap: s.control.Address}
	client := all[slices.IndexFunc(all, func(c clients.Client) bool { return c.Name == name })]
	producer, err := client.Producer(t, target)
	must(err)
	must(producer.Send(ctx, topic, records...))
	consumer, err := client.Consumer(t, target, s.group, topic)
	must(err)
	_, err = consumer.Read(ctx, read)
	must(err)
	must(consumer.Commit(ctx))
	must(consumer.Close())
	must(producer.Send(ctx, topic, records[:unread]...))
}
