package cluster_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"weir/broker/internal/tests/testbed"
)

// A restarted broker receives the metadata step by step. It must not remove a log because the
// metadata does not have its topic yet.
func TestRestartKeepsLogsOfNewTopics(t *testing.T) {
	testbed.Long(t)
	t.Parallel()
	c, log := testbed.StartCluster(t, 3)
	x := testbed.NewClusterClient(t, c)
	for n := range 300 {
		x.Create(t, fmt.Sprint("old-", n), 1, 2, 3)
	}
	x.Create(t, "new", 1, 2, 3)
	if err := x.Produce(1, "new", "value"); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), testbed.Patience)
	defer cancel()
	at := c.Broker(3).Addr()
	if err := testbed.Kill(c, 3); err != nil {
		t.Fatal(err)
	}
	if err := c.Restart(ctx, 3); err != nil {
		t.Fatal(err)
	}
	if now := c.Broker(3).Addr(); now != at {
		// Another process may have got the port in the meantime.
		if l, err := net.Listen("tcp", at); err == nil {
			l.Close()
			t.Errorf("the broker moved from %s to %s, where clients do not look for it", at, now)
		}
	}
	if text := log.String(); strings.Contains(text, "removed a stray log") {
		t.Error("a log was removed")
	}
}
