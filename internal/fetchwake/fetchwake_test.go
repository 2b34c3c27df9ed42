package fetchwake

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Paused topics stay paused, and the goroutine ends with the client, or the bubble would not end.
// The tests of registry/store and rest/consumer check the recovery from a lost wake-up.
func TestStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client, err := kgo.NewClient(kgo.Dialer(func(context.Context, string, string) (net.Conn, error) {
			return nil, net.ErrClosed
		}))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		client.PauseFetchTopics("orders")
		Start(client)
		time.Sleep(3 * interval)
		if paused := client.PauseFetchTopics(); !slices.Equal(paused, []string{"orders"}) {
			t.Errorf("the paused topics are %q", paused)
		}
	})
}
