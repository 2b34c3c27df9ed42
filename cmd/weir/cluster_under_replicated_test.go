package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"weir/broker"
)

// If a broker with many replicas is down, a single line says so.
func TestStatusWithoutABroker(t *testing.T) {
	for partitions, isListed := range map[int]bool{2: true, 672: false} {
		rows := strings.Repeat(`{"topic":"orders","leader":1,"replicas":[1,2,3],"isr":[2,1]},`, partitions-1)
		text := fmt.Sprintf(`{"underReplicated":[%s{"topic":"orders","leader":2,"replicas":[3,2,4],"isr":[2]}]}`, rows)
		s := &broker.ClusterStatus{}
		if err := json.Unmarshal([]byte(text), s); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := printStatus(&out, s, "host:9092"); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("\n\n%d partitions lack broker 3\n1 partition lacks broker 4\n", partitions)
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "orders") != isListed {
			t.Errorf("%d partitions lack a broker, and the status is\n%s", partitions, out.String())
		}
	}
}
