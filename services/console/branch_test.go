package console

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// The list of topics names the source of a branch, and the share of older records in its cache.
func TestBranch(t *testing.T) {
	t.Parallel()
	address := brokertest.Start(t).Addr()
	source := show(t, Config{}, address)
	source.create("orders", 1)
	for range 4 {
		source.produce(&kgo.Record{Topic: "orders", Value: []byte("an order")})
	}
	s := start(t, brokertest.Branch(address))
	s.contains(s.get("/", 200), "orders", "from "+address+", 0% copied")
	s.contains(s.get("/topics/orders", 200), "an order")
	s.contains(s.get("/", 200), "orders", "from "+address+", 100% copied")
}
