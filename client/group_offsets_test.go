package client

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/protocol"
)

// A new cluster has no coordinator for the first group yet.
func TestAwaitCoordinator(t *testing.T) {
	for _, c := range []struct {
		answers []error
		want    error
	}{
		{[]error{kerr.CoordinatorNotAvailable, kerr.CoordinatorLoadInProgress, nil}, nil},
		{[]error{kerr.NotCoordinator, kerr.GroupAuthorizationFailed}, kerr.GroupAuthorizationFailed},
	} {
		calls := 0
		err := (&caller{apiTimeout: time.Minute}).callAdmin(t.Context(), "test", func(context.Context, *kadm.Client) error {
			calls++
			return c.answers[calls-1]
		})
		if !errors.Is(err, c.want) || calls != len(c.answers) {
			t.Errorf("%v: got %v after %d calls", c.answers, err, calls)
		}
	}
	err := new(caller).callAdmin(t.Context(), "test", func(context.Context, *kadm.Client) error { return kerr.CoordinatorNotAvailable })
	if !Is(err, protocol.CoordinatorNotAvailable) {
		t.Errorf("without time, the error is %v", err)
	}
}

func TestInvalidPasswordIsNotRetried(t *testing.T) {
	for _, p := range []Password{{"", 4096}, {"p", 1}, {"p", 1 << 20}} {
		err := new(Client).AlterCredentials(t.Context(), "u", map[string]Password{"SCRAM-SHA-256": p}, nil)
		if !Is(err, protocol.UnacceptableCredential) {
			t.Errorf("got %v", err)
		}
	}
}
