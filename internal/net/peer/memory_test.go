package peer

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/sys/budget"
)

// A response may exceed the pool. If it stops midway, it keeps the memory only while nobody waits.
func TestStalledResponseYieldsItsMemory(t *testing.T) {
	testStalledResponse(t, func(pool *budget.Pool) Poll { return Poll{Memory: pool} })
	testStalledResponse(t, func(pool *budget.Pool) Poll {
		return Poll{Share: pool, Lender: budget.NewPool("lender", budget.Unlimited, "")}
	})
}

func testStalledResponse(t *testing.T, pollWithin func(*budget.Pool) Poll) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		c, pool := NewConn(here, "test", 2<<20), budget.NewPool("test", 100_000, "the test")
		defer c.Close()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		go func() { _, _ = there.Write([]byte{0, 0x10, 0, 0}) }()
		failed := make(chan error, 1)
		go func() {
			p := pollWithin(pool)
			p.Request, p.Timeout = kmsg.NewPtrFetchRequest(), time.Hour
			_, err := c.Poll(&p, nil)
			failed <- err
		}()
		time.Sleep(time.Minute) // virtual; outlasts stallTime
		if pool.Used() != 1<<20 {
			t.Fatalf("%d bytes are reserved", pool.Used())
		}
		began := time.Now()
		if _, err := pool.Reserve(t.Context(), 50_000); err != nil || <-failed == nil || time.Since(began) > stallTime {
			t.Errorf("after %v of virtual time: %v", time.Since(began), err)
		}
	})
}
