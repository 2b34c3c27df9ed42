package api

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/security/acl"
)

// fakeShares is a share coordinator that has loaded everything.
type fakeShares struct{ ShareState }

func (fakeShares) Partitions() []int32               { return nil }
func (fakeShares) Wait(context.Context, int32) error { return nil }

// Only other brokers look for share coordinators, since version 6 and with a key that names a
// partition of a group.
func TestFindShareCoordinator(t *testing.T) {
	versions(t, 10, func(t *testing.T, v int16) {
		if v < 1 {
			return // the request has no type of coordinator
		}
		w := newWorld(t)
		w.s.Shares = fakeShares{}
		id := w.topic(ShareTopic, slices.Repeat([][]int32{{1}}, 50)...)
		key := "a:group:" + id.String() + ":3"
		ask := func(key string) string {
			return found(call[*kmsg.FindCoordinatorResponse](w, v, findOf(shareCoordinator, key)))[0]
		}
		want := "INVALID_REQUEST -1 :-1"
		for _, bad := range []string{"g", "g:" + id.String(), "g:topic:3", ":" + id.String() + ":3", "g:" + id.String() + ":x"} {
			if got := ask(bad); got != want {
				t.Errorf("key %q: got %s, want %s", bad, got, want)
			}
		}
		if v >= 6 {
			want = "NONE 1 h1:9091"
		}
		if got := ask(key); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		w.auth.deny(acl.ClusterAction, acl.Cluster, acl.ClusterName)
		if v >= 6 {
			want = "CLUSTER_AUTHORIZATION_FAILED -1 :-1"
		}
		if got := ask(key); got != want {
			t.Errorf("without permission: got %s, want %s", got, want)
		}
	})
}
