package metrics

import (
	"bytes"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.yaml.in/yaml/v3"

	"weir/controller"
	"weir/internal/report/nodehealth"
	"weir/internal/sys/memuse"
)

func TestHealthMetrics(t *testing.T) {
	s := snapshot()
	s.Leader, s.Version, s.Voters = 1, "1.2", []int32{1, 2, 3}
	s.Dirs = []Dir{{Path: "/a", Online: true}, {Path: "/b"}}
	s.Health = nodehealth.Report{
		Dirs: []nodehealth.Dir{{Path: "/b", State: nodehealth.Full}, {Path: "/meta", State: nodehealth.Hung}}}
	s.Replicas = []Replica{
		{ID: 0, Meta: &controller.Partition{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}, Adding: []int32{3}},
			Followers: []Follower{{2, 5, 1500}, {3, 900, 60_000}}},
		{ID: 1, Meta: &controller.Partition{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}, Followers: []Follower{{2, 1, 20}, {4, -1, 0}}},
	}
	s.System = System{memoryLimit: 100, memoryHolders: []memuse.Holder{{Name: "tmpfs", Bytes: 40}}}
	var b bytes.Buffer
	if err := Write(&b, s); err != nil {
		t.Fatal(err)
	}
	got := read(t, b.String())
	for name, want := range map[string]float64{
		`weir_build_info{version="1.2"}`: 1, `weir_voter`: 1, `weir_cluster_voters`: 3,
		`weir_disk_full{dir="/a"}`: 0, `weir_disk_full{dir="/b"}`: 1, `weir_disk_hung{dir="/b"}`: 0,
		`weir_disk_hung{dir="/meta"}`: 1, `weir_partitions_reassigning`: 1,
		`weir_follower_lag{follower="2"}`: 6, `weir_follower_lag{follower="3"}`: 900,
		`weir_follower_lag_seconds{follower="2"}`: 1.5, `weir_follower_lag_seconds{follower="3"}`: 0,
		`kafka_log_logmanager_offlinelogdirectorycount`: 1,

		`weir_memory_limit_bytes`: 100, `weir_memory_held_bytes{holder="tmpfs"}`: 40,
	} {
		if v, ok := got[name]; !ok || v != want {
			t.Errorf("%s: %v %v, want %v", name, v, ok, want)
		}
	}
	if v, ok := got[`weir_follower_lag{follower="4"}`]; ok {
		t.Errorf("the unknown lag is %v", v)
	}
}

// A hung part costs one goroutine, is reported as missing, and returns when the disk does.
func TestCollect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		recent, thawed, calls := new(Recent), make(chan struct{}), 0
		hung := func() int {
			calls++
			<-thawed
			return calls
		}
		for range 3 {
			s := &Snapshot{Recent: recent}
			_, ok := Collect(s, "a", hung)
			_, otherOK := Collect(s, "b", func() int { return 1 })
			if ok || !otherOK || !slices.Equal(s.missing, []string{"a"}) {
				t.Errorf("got %t and %t, missing %q", ok, otherOK, s.missing)
			}
		}
		close(thawed)
		if n, ok := Collect(&Snapshot{Recent: recent}, "a", hung); n != 2 || !ok {
			t.Errorf("got call %d, %t; want the second call", n, ok)
		}
	})
}

// Each alert has a test in which it fires and then resolves, and uses only metrics that Weir
// exports. promtool runs those tests: see make alerts.
func TestAlertsAreTested(t *testing.T) {
	var rules struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	var tests struct {
		Tests []struct {
			Checks []struct {
				Alertname string
				Alerts    []any `yaml:"exp_alerts"`
			} `yaml:"alert_rule_test"`
		}
	}
	for file, into := range map[string]any{"alerts.yaml": &rules, "alerts_test.yaml": &tests} {
		text, err := os.ReadFile("../../deploy/grafana/" + file)
		if err == nil {
			err = yaml.Unmarshal(text, into)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	resolves := map[string]bool{}
	for _, test := range tests.Tests {
		fired := map[string]bool{}
		for _, c := range test.Checks {
			resolves[c.Alertname] = resolves[c.Alertname] || fired[c.Alertname] && len(c.Alerts) == 0
			fired[c.Alertname] = fired[c.Alertname] || len(c.Alerts) > 0
		}
	}
	// What is left of an expression without label lists, durations and functions is metrics and
	// operators.
	syntax := regexp.MustCompile(`\{[^}]*\}|\[[^]]*\]|\b(by|on|without|ignoring) *\([^)]*\)|\b(sum|max|min)\b|\w+\(`)
	for _, group := range rules.Groups {
		for _, rule := range group.Rules {
			if !resolves[rule.Alert] {
				t.Errorf("%s has no test in which it fires and then resolves", rule.Alert)
			}
			for _, name := range regexp.MustCompile(`\b[a-zA-Z_]\w*`).FindAllString(syntax.ReplaceAllString(rule.Expr, " "), -1) {
				if !slices.Contains(strings.Fields("up and or unless"), name) &&
					!slices.ContainsFunc(all(), func(f Family) bool { return f.Name == name }) {
					t.Errorf("%s: Weir exports no metric %s", rule.Alert, name)
				}
			}
		}
	}
}
