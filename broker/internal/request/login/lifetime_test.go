package login

import (
	"math"
	"testing"
	"time"

	"weir/config"
	"weir/security/sasl"
)

// Some issuers let a token expire in the year 9999 if it is to be valid forever. Clients and the
// broker convert the lifetime to nanoseconds.
func TestLifetimeOfEndlessTokens(t *testing.T) {
	l := &Listener{}
	l.sasl.Store(&mechanisms{names: []string{sasl.OAuthBearer, sasl.Plain}, all: []mechanism{{}, {reauthMs: math.MaxInt64}}})
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	end := time.Date(9999, 12, 31, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		mechanism string
		expiresMs int64
		want      time.Duration
	}{
		{sasl.OAuthBearer, end.UnixMilli(), config.MaxDuration},
		{sasl.OAuthBearer, now.Add(time.Hour).UnixMilli(), time.Hour},
		{sasl.Plain, 0, config.MaxDuration}, // connections.max.reauth.ms
	} {
		ms, limited := l.LifetimeMs(c.mechanism, &sasl.Identity{ExpiresMs: c.expiresMs}, now.UnixMilli())
		if !limited || ms != c.want.Milliseconds() {
			t.Errorf("%+v: got %d ms, %v", c, ms, limited)
		}
	}
}
