package requests_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/brokertest"
	"weir/protocol"
)

// A member for which there is no room waits, and gets the session of a member that leaves. A client
// that connects again may arrive before the broker has noticed that its old connection is closed.
func TestShareSessionAwaitsRoom(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("group.share.max.size", "1"), brokertest.Set("group.share.max.share.sessions", "1"))
	open := func(m *sharer, wait time.Duration) protocol.Code {
		q := kmsg.NewPtrShareFetchRequest()
		group := "g"
		q.Version, q.GroupID, q.MemberID, q.MaxWaitMillis = 2, &group, &m.id, int32(wait.Milliseconds())
		return protocol.Code(answerTo[*kmsg.ShareFetchResponse](m, q).ErrorCode)
	}
	first, second := newSharer(t, b.Addr(), "a"), newSharer(t, b.Addr(), "b")
	if code := open(first, 0); code != protocol.None {
		t.Fatal(code)
	}
	if code := open(second, time.Millisecond); code != protocol.ShareSessionLimitReached {
		t.Errorf("a session above the limit: %v", code)
	}
	leave := time.AfterFunc(10*time.Millisecond, func() { first.nc.Close() })
	defer leave.Stop()
	if code := open(second, time.Hour); code != protocol.None {
		t.Errorf("after the first member has left: %v", code)
	}
}
