package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"weir/internal/report/status"
)

// If a broker with many replicas is down, a single line says so.
func TestStatusWithoutABroker(t *testing.T) {
	for partitions, isListed := range map[int]bool{2: true, 672: false} {
		rows := strings.Repeat(`{"topic":"orders","leader":1,"replicas":[1,2,3],"isr":[2,1]},`, partitions-1)
		text := fmt.Sprintf(`{"underReplicated":[%s{"topic":"orders","leader":2,"replicas":[3,2,4],"isr":[2]}]}`, rows)
		s := &status.Cluster{Members: []status.Member{{ID: 3, Broker: status.Fenced}, {ID: 4, Broker: status.Alive}}}
		if err := json.Unmarshal([]byte(text), s); err != nil {
			t.Fatal(err)
		}
		var out strings.Builder
		if err := printStatus(&out, s, "host:9092"); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf("\n\n%d under-replicated partitions: broker 3 is offline\n"+
			"1 under-replicated partition: broker 4 is out of sync\n", partitions)
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "orders") != isListed {
			t.Errorf("%d partitions lack a broker, and the status is\n%s", partitions, out.String())
		}
	}
}
