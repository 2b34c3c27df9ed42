package store

import (
	"strings"
	"testing"

	"weir/broker/brokertest"
)

// A schema that does not fit into a record of the topic is refused. Others can be registered after
// that.
func TestLargeSchema(t *testing.T) {
	n := startNode(t, brokertest.Start(t).Addr())
	field := func(doc int) string {
		return `{"name":"x","type":"int","doc":"` + strings.Repeat("x", doc) + `"}`
	}
	if _, err := n.register("large", field(2<<20)); err == nil || !strings.Contains(err.Error(), `422 Unprocessable Entity: {"error_code":42209`) {
		t.Errorf("%.300v", err)
	}
	if _, err := n.register("large", field(900_000)); err != nil {
		t.Errorf("%.300v", err)
	}
}
