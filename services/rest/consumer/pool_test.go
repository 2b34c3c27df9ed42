package consumer

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

// newTestPool returns a pool whose instances are never used for reading, so that it needs no
// cluster.
func newTestPool(limit int) *Pool {
	return NewPool(Config{
		Idle: time.Minute, Limit: limit, Log: slog.New(slog.DiscardHandler),
	})
}

func exists(p *Pool, key Key) bool {
	return p.UseInstance(key, func(*Instance) error { return nil }) == nil
}

func TestIdleInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(2)
		busy := Key{"g", "busy"}
		idle := Key{"g", "idle"}
		for _, key := range []Key{busy, idle} {
			if err := p.Create(key, Settings{}); err != nil {
				t.Fatal(err)
			}
		}
		if err := p.Create(idle, Settings{}); err != ErrExists {
			t.Errorf("a second instance with the same name: %v", err)
		}
		if err := p.Create(Key{"g", "more"}, Settings{}); err != ErrTooMany {
			t.Errorf("an instance past the limit: %v", err)
		}
		err := p.UseInstance(busy, func(*Instance) error {
			time.Sleep(time.Hour)
			if exists(p, idle) {
				t.Error("the idle instance is still there after an hour")
			}
			return nil
		})
		if err != nil {
			t.Error(err)
		}
		time.Sleep(p.Idle - time.Second)
		if !exists(p, busy) {
			t.Error("an instance was closed before its time")
		}
		time.Sleep(p.Idle - time.Second)
		if !exists(p, busy) {
			t.Error("a request did not prolong the time of an instance")
		}
		time.Sleep(p.Idle + time.Second)
		if exists(p, busy) || len(p.instances) != 0 {
			t.Error("an instance stays after its last request")
		}
		if err := p.Create(idle, Settings{}); err != nil {
			t.Errorf("the name of a closed instance cannot be used again: %v", err)
		}
		p.Close()
		if exists(p, idle) || p.Create(idle, Settings{}) != ErrTooMany {
			t.Error("a closed pool has instances")
		}
	})
}

// TestDeleteEndsRequests deletes an instance while a request waits for another one.
func TestDeleteEndsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(1)
		key := Key{"g", "a"}
		if err := p.Create(key, Settings{}); err != nil {
			t.Fatal(err)
		}
		waiting := make(chan error)
		var release func()
		err := p.UseInstance(key, func(i *Instance) (err error) {
			release, err = i.lock(t.Context())
			go func() { waiting <- i.Unsubscribe(t.Context()) }()
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		deleted := make(chan error)
		go func() { deleted <- p.Delete(key) }()
		if err := <-waiting; !errors.Is(err, ErrNotFound) {
			t.Errorf("the waiting request ends with %v", err)
		}
		release()
		if err := <-deleted; err != nil {
			t.Error(err)
		}
		if err := p.Delete(key); err != ErrNotFound {
			t.Errorf("a second deletion: %v", err)
		}
	})
}
