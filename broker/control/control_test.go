package control

import (
	"context"
	"errors"
	"strings"
	"testing"

	"weir/broker/fault"
)

// stoppedProcess has one broker, which never starts.
type stoppedProcess struct {
	Process
	onStart func() error
}

func (*stoppedProcess) Brokers() []Broker                         { return []Broker{{ID: 1, State: Stopped}} }
func (*stoppedProcess) Stop(context.Context, []int32, bool) error { return nil }
func (p *stoppedProcess) Start(context.Context, []int32) error    { return p.onStart() }

func TestResetEndsAWait(t *testing.T) {
	c := New(&stoppedProcess{}, fault.NewSet())
	attempts := 0
	err := c.retry(t.Context(), "waiting", func() error {
		if attempts++; attempts > 1 {
			return nil
		}
		c.Forget()
		return notYet("no records")
	})
	if err == nil || isTemporary(err) || err.Error() != "a reset began while waiting: no records" {
		t.Errorf("got %v", err)
	}
}

func TestWaitOutlastsAStop(t *testing.T) {
	c := New(&stoppedProcess{}, fault.NewSet())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	attempts := 0
	err := c.retry(ctx, "waiting", func() error {
		switch attempts++; attempts {
		case 1:
			return notYet("no records")
		case 3:
			cancel()
		}
		_, err := newView(ctx, c)
		return err
	})
	if want := "timed out waiting (broker 1 is stopped): all brokers"; err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v", err)
	}
}

func TestOperationWaitsForARestart(t *testing.T) {
	p := &stoppedProcess{}
	c := New(p, fault.NewSet())
	p.onStart = func() error {
		_, err := newView(t.Context(), c)
		return err
	}
	if err := c.Restart(t.Context(), nil, false); !isTemporary(err) {
		t.Errorf("during the restart: %v", err)
	}
	if _, err := c.Read(t.Context(), Query{Topic: "orders"}); !errors.Is(err, errAllStopped) {
		t.Errorf("after the restart: %v", err)
	}
}
