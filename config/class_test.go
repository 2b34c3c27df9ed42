package config

import (
	"slices"
	"strings"
	"testing"
)

// Settings that name a Java class accept the full names of Kafka's own classes, and refuse others.
func TestClasses(t *testing.T) {
	const (
		assignor = "org.apache.kafka.coordinator.group.assignor."
		selector = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	)
	for _, test := range []struct {
		key, value string
		want       []string // nil if the value is refused
	}{
		{"group.consumer.assignors", "range, uniform", []string{"range", "uniform"}},
		{"group.consumer.assignors", assignor + "RangeAssignor," + assignor + "UniformAssignor", []string{"range", "uniform"}},
		{"group.consumer.assignors", "uniform," + assignor + "RangeAssignor", []string{"uniform", "range"}},
		{"group.consumer.assignors", "range," + assignor + "RangeAssignor", nil},
		{"group.consumer.assignors", "sticky", nil},
		{"group.consumer.assignors", assignor + "SimpleAssignor", nil},
		{"replica.selector.class", selector, []string{selector}},
		{"replica.selector.class", "no.such.Class", nil},
		{"replica.selector.class", "", nil},
	} {
		source, err := FromSets([]string{test.key + "=" + test.value})
		if err != nil {
			t.Fatal(err)
		}
		s, _, err := Resolve(source)
		if test.want == nil {
			if err == nil || !strings.HasPrefix(err.Error(), test.key+"="+test.value+": must be ") {
				t.Errorf("%s=%s: %v", test.key, test.value, err)
			}
			continue
		}
		l := Layers{Static: s}
		if err != nil || !slices.Equal(s.List(test.key), test.want) || !slices.Equal(l.List(test.key), test.want) {
			t.Errorf("%s=%s: %v, %v", test.key, test.value, s.List(test.key), err)
		}
		if shown := l.DescribeBroker([]string{test.key}, false, false)[0].Value; shown != strings.ReplaceAll(test.value, " ", "") {
			t.Errorf("%s=%s is shown as %s", test.key, test.value, shown)
		}
	}
}
