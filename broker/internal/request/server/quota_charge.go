package server

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/request/api"
)

// quotaCharge counts one request towards the quotas of its client. It implements api.Quota.
type quotaCharge struct {
	conn           *conn
	limits         *clientLimits
	user, clientID string
	received       time.Time
	isTimed        bool  // the time of the handler was counted
	handlerTimeMs  int32 // how long the client is throttled for that time
}

// beginCharge starts to count a request towards the quotas. It returns nil if there are no quotas.
//
// Logins are free, as in Kafka. The delay after a failed login would otherwise use up the quota of
// clients with the same user or client id.
func (c *conn) beginCharge(call *api.Call) *quotaCharge {
	key := kmsg.Key(call.Header.Key)
	belongsToLogin := key == kmsg.SASLHandshake || key == kmsg.SASLAuthenticate
	if c.login != nil && (c.login.state != loggedIn || belongsToLogin) {
		return nil
	}
	limits := c.srv.clientQuotas.limits.Load()
	if limits == nil {
		return nil
	}
	c.muting.mayMute = true
	h := &quotaCharge{
		conn:     c,
		limits:   limits,
		user:     c.session.User(),
		clientID: string(call.Header.ClientID),
		received: call.Received,
	}
	call.Quota = h
	return h
}

// countUnits counts n more units of one kind. If the quota is exceeded, it mutes the connection,
// and returns the time in milliseconds.
func (h *quotaCharge) countUnits(kind quotaKind, n float64, refuse bool) int32 {
	who, limit, ok := h.limits.find(kind, h.user, h.clientID)
	if !ok {
		return 0
	}
	ms := h.conn.srv.clientQuotas.countUnits(kind, who, limit, n, refuse, h.conn.srv.now())
	if ms > 0 {
		h.conn.muting.mute(ms)
	}
	return int32(ms)
}

// MaxFetch implements api.Quota.
func (h *quotaCharge) MaxFetch() int32 {
	_, limit, ok := h.limits.find(fetching, h.user, h.clientID)
	if !ok {
		return 1<<31 - 1
	}
	q := h.conn.srv.clientQuotas
	return int32(min(limit*float64(max(q.windows-1, 1)*q.windowMs)/1000, 1<<31-1))
}

// Fetched implements api.Quota. As in Kafka, a client that is throttled for the time of its request
// gets no records either.
func (h *quotaCharge) Fetched(bytes int) int32 {
	ms := h.countUnits(fetching, float64(bytes), true)
	busy := h.countHandlerTime()
	if busy == 0 {
		return ms
	}
	if ms == 0 {
		h.countUnits(fetching, -float64(bytes), false)
	}
	ms = max(ms, busy)
	h.conn.muting.mute(int64(ms)) // from now on, however long the response waited
	return ms
}

// Sent implements api.Quota.
func (h *quotaCharge) Sent(bytes int) int32 {
	return max(h.countUnits(fetching, float64(bytes), false), h.countHandlerTime())
}

// countHandlerTime counts the time that the handler has taken so far, on its first call. It returns
// how long the client is throttled for it, in milliseconds.
func (h *quotaCharge) countHandlerTime() int32 {
	if !h.isTimed {
		h.isTimed = true
		h.handlerTimeMs = h.countUnits(handling, 100*h.conn.srv.now().Sub(h.received).Seconds(), false)
	}
	return h.handlerTimeMs
}

// countRequest counts a request whose handler has returned. It returns the throttle time for the
// response, in milliseconds.
func (h *quotaCharge) countRequest(call *api.Call, frameBytes int) int32 {
	var ms int32
	exempt := false // from the quota for handler time
	switch q := call.Body.(type) {
	case *kmsg.ProduceRequest:
		ms = h.countUnits(producing, float64(frameBytes), false)
		exempt = q.Acks == 0
	case *kmsg.FetchRequest:
		exempt = q.ReplicaID >= 0 || q.ReplicaState.ID >= 0
	case *kmsg.WriteTxnMarkersRequest:
		exempt = true
	}
	if exempt {
		return ms
	}
	return max(ms, h.countHandlerTime())
}
