package metrics

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"weir/controller"
	"weir/internal/testkit/testseed"
)

var rewrite = flag.Bool("rewrite", false, "write the tables of docs/reference/metrics.md instead of checking them")

var sampleLine = regexp.MustCompile(`^([a-z_]+)(\{(?:[a-zA-Z_][a-zA-Z0-9_]*="(?:[^"\\\n]|\\["\\n])*",?)+\})? (-?[0-9.e+-]+)$`)

// read parses a page. It fails for lines that are not in Prometheus' text format, and for metrics
// that appear twice.
func read(t *testing.T, page string) map[string]float64 {
	t.Helper()
	out, types := map[string]float64{}, map[string]bool{}
	for line := range strings.Lines(page) {
		line = strings.TrimSuffix(line, "\n")
		if rest, ok := strings.CutPrefix(line, "# TYPE "); ok {
			if types[rest] {
				t.Errorf("two families: %s", rest)
			}
			types[rest] = true
		}
		if strings.HasPrefix(line, "#") {
			continue
		}
		m := sampleLine.FindStringSubmatch(line)
		if m == nil {
			t.Errorf("no valid line: %q", line)
			continue
		}
		if _, twice := out[m[1]+m[2]]; twice {
			t.Errorf("twice: %s", line)
		}
		out[m[1]+m[2]], _ = strconv.ParseFloat(m[3], 64)
	}
	return out
}

// snapshot is the state of node 1, which leads one of its two partitions.
func snapshot() *Snapshot {
	s := &Snapshot{
		Now: time.Unix(1000, 0), NodeID: 1, Leader: 2, Ready: true, Image: controller.NewImage(), Changes: NewChanges(1, func() bool { return true }),
		Requests: new(Requests), Recent: new(Recent),
		Replicas: []Replica{
			{Topic: "a.b", ID: 0, MinISR: 2, Meta: &controller.Partition{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1}}, Size: 10, Start: 1, End: 5, High: 4},
			{Topic: "a.b", ID: 1, MinISR: 2, Meta: &controller.Partition{Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}}, Size: 3, Start: -1, End: -1, High: -1},
		},
		Topics:  []TopicTotals{{"a.b", Totals{MessagesIn: 7}}, {"c", Totals{MessagesIn: 2}}},
		Deleted: Totals{MessagesIn: 100},
		Remote:  []RemoteTotals{{Topic: "a.b"}, {Topic: "c"}},
		Tiered:  []TieredPartition{{Topic: "c", ID: 1, RetentionPercent: 40, LocalPercent: 110}},
		Tasks:   &RemoteTasks{Reads: new(Histogram)},
		Clients: []Client{{"app", "id", []ClientSeries{{"org.a", []string{"node.id", "1", "node_id", "2", "", "x", "metric", "y", "1", "z"}, 1.5}}}},
		Groups:  []Group{{ID: "it's \"one\"\n\xff", Type: "classic", State: "Stable", Members: 2, Offsets: []Offset{{"a.b", 0, 3, 4}, {"a.b", 1, 9, -1}, {"a.b", 2, 1, 8}, {"c", 0, 6, 5}, {"d", 0, 7, -1}}}},
	}
	return s
}

// Replicas that a reassignment adds are not missing.
func TestUnderReplicated(t *testing.T) {
	for _, x := range []struct {
		replicas, adding, isr []int32
		want                  bool
	}{
		{[]int32{1, 2}, nil, []int32{1}, true}, {[]int32{1, 2}, nil, []int32{1, 2}, false},
		{[]int32{3, 1, 2}, []int32{3}, []int32{1, 2}, false}, {[]int32{3, 1, 2}, []int32{3}, []int32{1}, true},
	} {
		r := &Replica{Meta: &controller.Partition{Replicas: x.replicas, Adding: x.adding, ISR: x.isr}}
		if got := r.underReplicated(); got != x.want {
			t.Errorf("%+v: got %t", x, got)
		}
	}
}

func TestWrite(t *testing.T) {
	s := snapshot()
	s.Changes.Apply(nil, nil, &controller.Delta{Topics: []controller.TopicDelta{{
		Partitions: []int32{0, 1, 2, 3},
		Old:        &controller.Topic{Partitions: []*controller.Partition{{Leader: 1, ISR: []int32{1, 2}}, {Leader: 2, ISR: []int32{2}}, nil, {Leader: 2, ISR: []int32{2}}}},
		Topic:      &controller.Topic{Partitions: []*controller.Partition{{Leader: 1, ISR: []int32{1}}, {Leader: 1, ISR: []int32{1, 3}, Recovering: true}, {Leader: 1}, {Leader: 1, ISR: []int32{1}}}},
	}}})
	var b bytes.Buffer
	if err := Write(&b, s); err != nil {
		t.Fatal(err)
	}
	got := read(t, b.String())
	for name, want := range map[string]float64{
		`weir_client_metric{client_id="app",client_instance_id="id",metric="org.a",node_id="1",label_="x",label_1="z"}`: 1.5,
		`weir_partitions`:                                                                    2,
		`weir_partitions_led`:                                                                1,
		`weir_partitions_under_min_isr`:                                                      1,
		`weir_partition_size_bytes{topic="a.b",partition="1"}`:                               3,
		`weir_partition_end_offset{topic="a.b",partition="0"}`:                               5,
		`weir_isr_shrinks_total`:                                                             1,
		`weir_isr_expands_total`:                                                             1,
		`weir_cluster_leader_elections_total`:                                                2,
		`weir_cluster_unclean_elections_total`:                                               1,
		`kafka_server_brokertopicmetrics_messagesin_total`:                                   109,
		`kafka_server_brokertopicmetrics_messagesin_total{topic="a.b"}`:                      7,
		`kafka_topic_partition_current_offset{topic="a.b",partition="0"}`:                    4,
		`weir_group_lag{group="it's \"one\"\n` + "\uFFFDff" + `",topic="a.b",partition="0"}`: 1,
		`kafka_consumergroup_lag{consumergroup="it's \"one\"\n` + "\uFFFDff" + `",topic="c",partition="0"}`:    0,
		`kafka_consumergroup_lag_sum{consumergroup="it's \"one\"\n` + "\uFFFDff" + `",topic="a.b"}`:            8,
		`kafka_consumergroup_lag_sum{consumergroup="it's \"one\"\n` + "\uFFFDff" + `",topic="c"}`:              0,
		`kafka_consumergroup_current_offset_sum{consumergroup="it's \"one\"\n` + "\uFFFDff" + `",topic="a.b"}`: 13,
		`kafka_consumergroup_current_offset_sum{consumergroup="it's \"one\"\n` + "\uFFFDff" + `",topic="d"}`:   7,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s: %v %v, want %v", name, v, ok, want)
		}
	}
	for _, name := range []string{
		`weir_partition_end_offset{topic="a.b",partition="1"}`, // not known
		`weir_partition_replicas{topic="a.b",partition="1"}`,   // its leader reports it
		`weir_group_lag{group="it's \"one\"\n` + "\uFFFDff" + `",topic="a.b",partition="1"}`,
		`kafka_consumergroup_lag_sum{consumergroup="it's \"one\"\n` + "\uFFFDff" + `",topic="d"}`,
		`weir_group_lag{group="it's \"one\"\n` + "\uFFFDff" + `",topic="c",partition="0"}`, // beyond the end
		`weir_cluster_topics`, // the active controller reports it
	} {
		if v, ok := got[name]; ok {
			t.Errorf("%s: %v", name, v)
		}
	}
}

// Without the metrics of partitions, all other metrics stay.
func TestOmitPartitions(t *testing.T) {
	pages := map[bool]map[string]float64{}
	for _, omit := range []bool{false, true} {
		s := snapshot()
		s.OmitPartitions = omit
		var b bytes.Buffer
		if err := Write(&b, s); err != nil {
			t.Fatal(err)
		}
		pages[omit] = read(t, b.String())
	}
	for name := range pages[false] {
		_, has := pages[true][name]
		if want := !strings.Contains(name, `partition="`); has != want {
			t.Errorf("%s: got %t, want %t", name, has, want)
		}
	}
}

func TestLatencies(t *testing.T) {
	random := rand.New(rand.NewPCG(testseed.Get(t), 2))
	var all []float64
	r := new(Requests)
	for range 20_000 {
		us := math.Exp(random.Float64() * 15)
		all = append(all, us)
		r.CountAnswered(0, false, time.Duration(us*1000))
	}
	r.CountAnswered(-5, false, 1) // no key at all
	r.CountAnswered(1, true, time.Second)
	slices.Sort(all)
	got := r.readTimes()
	if len(got) != 3 || got[0].name != "Produce" || got[1].name != "Fetch" || got[2].name != "FetchFollower" || got[0].count != 20_000 {
		t.Fatalf("%d kinds of requests: %+v", len(got), got)
	}
	for _, q := range []float64{.01, .5, .9, .99, 1} {
		want := all[int(q*float64(len(all)-1))]
		if est := got[0].quantile(q); est < want*.8 || est > want*1.25+1 {
			t.Errorf("quantile %v: %v, want %v", q, est, want)
		}
	}
	for _, limit := range requestLimits {
		want, _ := slices.BinarySearch(all, limit)
		if n := got[0].countBelow(limit); n != int64(want) {
			t.Errorf("%d below %v µs, want %d", n, limit, want)
		}
	}
}

// Quantiles leave out what is more than a minute or two old.
func TestRecentLatencies(t *testing.T) {
	r, recent, at := new(Requests), new(timeWindow), time.Unix(0, 0)
	r.CountAnswered(0, false, time.Second)
	for _, step := range []struct {
		after time.Duration
		want  int64
	}{{0, 1}, {time.Minute, 1}, {30 * time.Second, 2}, {time.Minute, 2}} {
		at = at.Add(step.after)
		if got := recent.lastMinutes(at, r.readTimes()); got[0].count != step.want {
			t.Errorf("at %v: %d requests, want %d", at, got[0].count, step.want)
		}
		r.CountAnswered(0, false, time.Millisecond)
	}
}

func all() []Family {
	own, kafka := slices.Concat(weirFamilies...), slices.Concat(kafkaFamilies...)
	return slices.Concat(own, kafka)
}

func TestFamilies(t *testing.T) {
	seen := map[string]bool{}
	for _, f := range all() {
		total := strings.HasSuffix(f.Name, "_total")
		if seen[f.Name] || !strings.HasSuffix(f.Help, ".") || (f.Type == "counter") != total || strings.ContainsAny(f.Help, "\n|") {
			t.Errorf("%+v", f)
		}
		seen[f.Name] = true
	}
}

func TestDashboards(t *testing.T) {
	text, err := os.ReadFile("testdata/dashboards.txt")
	if err != nil {
		t.Fatal(err)
	}
	names := 0
	for line := range strings.Lines(string(text)) {
		name := strings.TrimSpace(line)
		if name == "" || name[0] == '#' {
			continue
		}
		names++
		if !slices.ContainsFunc(all(), func(f Family) bool {
			return f.Name == name || f.Type == "summary" && (f.Name+"_sum" == name || f.Name+"_count" == name)
		}) {
			t.Errorf("a dashboard needs %s", name)
		}
	}
	if names < 40 {
		t.Errorf("only %d names", names)
	}
}

// The dashboard and the alert rules name only metrics that exist.
func TestOwnDashboard(t *testing.T) {
	families := all()
	for _, file := range []string{"weir.json", "alerts.yaml"} {
		text, err := os.ReadFile("../../deploy/grafana/" + file)
		if err != nil {
			t.Fatal(err)
		}
		found := regexp.MustCompile(`\bweir_[a-z_]+`).FindAllString(string(text), -1)
		for _, name := range found {
			if !slices.ContainsFunc(families, func(f Family) bool {
				return f.Name == name || f.Type == "histogram" && (f.Name+"_bucket" == name || f.Name+"_count" == name)
			}) {
				t.Errorf("%s: there is no metric %s", file, name)
			}
		}
		if len(found) < 10 {
			t.Errorf("%s: only %d metrics", file, len(found))
		}
	}
}

const (
	docs     = "../../docs/reference/metrics.md"
	docsMark = "<!-- Generated by: go test ./broker/metrics -run TestDocs -rewrite -->\n"
)

func TestDocs(t *testing.T) {
	text, err := os.ReadFile(docs)
	if err != nil {
		t.Fatal(err)
	}
	head, _, ok := strings.Cut(string(text), docsMark)
	if !ok {
		t.Fatalf("%s has no line %q", docs, docsMark)
	}
	want := head + docsMark
	own, kafka := slices.Concat(weirFamilies...), slices.Concat(kafkaFamilies...)
	for _, part := range []struct {
		head     string
		families []Family
	}{{"\n## Weir's metrics\n", own}, {"\n## Metrics with Kafka's names\n", kafka}} {
		want += part.head + "\n| Metric | Labels | Meaning |\n|---|---|---|\n"
		for _, f := range part.families {
			want += fmt.Sprintf("| `%s` | %s | %s |\n", f.Name, f.Labels, f.Help)
		}
	}
	if want == string(text) {
		return
	}
	if !*rewrite {
		t.Fatalf("%s does not list the metrics that exist: go test ./broker/metrics -run TestDocs -rewrite", docs)
	}
	if err := os.WriteFile(docs, []byte(want), 0o666); err != nil {
		t.Fatal(err)
	}
}

func BenchmarkWrite(b *testing.B) {
	s := snapshot()
	s.Replicas = nil
	for i := range 10_000 {
		s.Replicas = append(s.Replicas, Replica{Topic: "orders", ID: int32(i), Meta: &controller.Partition{Leader: 1, Replicas: []int32{1}, ISR: []int32{1}}, End: int64(i)})
	}
	for b.Loop() {
		one := *s
		if err := Write(io.Discard, &one); err != nil {
			b.Fatal(err)
		}
	}
}

func TestDifferentNamesHaveDifferentLabels(t *testing.T) {
	seen := map[string]bool{}
	for _, id := range []string{"g\xff", "g\xfe", "g\xff\xff", "g\uFFFD", "g\uFFFDff", "g\uFFFD\xff", `g\xff`} {
		got := labels("group", id)
		if seen[got] || !utf8.ValidString(got) {
			t.Errorf("%q has the duplicate or invalid label %q", id, got)
		}
		seen[got] = true
	}
}
