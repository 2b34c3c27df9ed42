package source

import (
	"testing"

	"weir/protocol"
	"weir/proxy/filter/readonly"
)

// TestOnlyReads compares the requests of the package with those that a read-only proxy lets pass.
func TestOnlyReads(t *testing.T) {
	f, err := readonly.New(readonly.Config{Groups: true})
	if err != nil {
		t.Fatal(err)
	}
	for key := range ours {
		api, ok := protocol.Lookup(key)
		if !ok || f.Limit(api) < 0 {
			t.Errorf("%s writes", api.Name)
		}
	}
	if _, err := (versions{0: {0, 9}}).choose(0, noLimit); err == nil {
		t.Error("a Produce request can be sent")
	}
}
