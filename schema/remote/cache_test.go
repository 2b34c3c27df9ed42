package remote

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimit(t *testing.T) {
	c := NewCache[int, string](10)
	for i := range 100 {
		c.Store(i, "x", 3)
		if _, ok := c.Get(i); !ok {
			t.Fatalf("the newest value, %d, is missing", i)
		}
		if n := min(i+1, 3); c.Len() != n || c.size != 3*n {
			t.Fatalf("after %d values, there are %d of size %d, want %d", i+1, c.Len(), c.size, n)
		}
	}
	c.Store(100, "large", 11)
	if v, ok := c.Get(100); v != "large" || !ok || c.Len() != 1 {
		t.Errorf("a value above the limit is %q, %v, beside %d others", v, ok, c.Len()-1)
	}
	c.Store(101, "small", 10)
	if c.Len() != 1 || c.size != 10 {
		t.Errorf("then there are %d values of size %d", c.Len(), c.size)
	}
}

func TestReplacedAndRemoved(t *testing.T) {
	c := NewCache[string, int](10)
	c.Store("a", 1, 4)
	c.Store("b", 2, 4)
	c.Store("a", 3, 6)
	if a, _ := c.Get("a"); a != 3 || c.Len() != 2 || c.size != 10 {
		t.Errorf("a is %d; %d values of size %d", a, c.Len(), c.size)
	}
	c.Remove("a")
	c.Remove("a")
	if _, ok := c.Get("a"); ok || c.Len() != 1 || c.size != 4 {
		t.Errorf("after a is removed, %d values of size %d are left", c.Len(), c.size)
	}
}

func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache[string, int](10)
		c.StoreFor(time.Second, "short", 1, 5)
		c.Store("long", 2, 5)
		time.Sleep(time.Second - 1) // in the virtual time of synctest
		if v, ok := c.Get("short"); v != 1 || !ok || c.Len() != 2 {
			t.Errorf("before it expires, the value is %d, %v; %d values", v, ok, c.Len())
		}
		time.Sleep(time.Nanosecond) // reaches the expiry, in virtual time
		if v, ok := c.Get("short"); v != 0 || ok {
			t.Errorf("after it has expired, the value is %d, %v", v, ok)
		}
		if c.Len() != 1 || c.size != 5 {
			t.Errorf("%d values of size %d are left", c.Len(), c.size)
		}
	})
}

// Callers share a fetch, which outlives those that give up.
func TestSharedFetch(t *testing.T) {
	c := NewCache[int, string](10)
	result := make(chan string)
	fetch := func() (string, error) { return <-result, nil }
	first := c.Start(1, fetch)
	if c.Start(1, fetch) != first {
		t.Fatal("a key is fetched twice concurrently")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := first.Wait(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("a caller that gives up gets %v", err)
	}
	result <- "a"
	if v, err := first.Wait(t.Context()); v != "a" || err != nil {
		t.Errorf("got %q, %v", v, err)
	}
	if f, total := c.Running(1); f != nil || total != 0 {
		t.Errorf("%d fetches still run", total)
	}
}

func TestOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewCache[int, string](10)
		down := errors.New("down")
		c.SetOutage(down, time.Second)
		time.Sleep(time.Second - 1) // in the virtual time of synctest
		if err := c.Outage(); !errors.Is(err, down) {
			t.Errorf("during the outage: %v", err)
		}
		time.Sleep(time.Nanosecond) // reaches the expiry, in virtual time
		if err := c.Outage(); err != nil {
			t.Errorf("after the outage: %v", err)
		}
	})
}
