package console

import (
	"cmp"
	"context"
	"errors"
	"time"

	"weir/internal/report/audit"
	"weir/internal/sys/steady"
	"weir/security/web"
	"weir/services/console/openid"
)

// The pauses between attempts to renew a token.
const (
	minRenewalPause = time.Second
	maxRenewalPause = 30 * time.Second
)

// renewal replaces the token of a session before it expires.
//
//  1. One goroutine owns it, and requests never refresh. So each refresh token is used once, however many
//     requests run, and no request waits for the provider.
//  2. A new token counts only if the gate accepts it for the same principal.
//  3. A failure that may be temporary does not end the session, but an expired token serves no request.
//  4. The tokens are dropped when the session ends, and a late response does not revive it.
type renewal struct {
	tokens  openid.Tokens
	refresh func(context.Context, *openid.Tokens) error
}

// due returns when two thirds of the token's remaining lifetime have passed, by the wall clock. The rest
// is for retries. It is zero if the token does not expire.
func (r *renewal) due(c *web.Caller) time.Time {
	expires := cmp.Or(c.Expires, r.tokens.Expires)
	if expires.IsZero() {
		return expires
	}
	return time.Now().Round(0).Add(max(time.Until(expires)/3*2, minRenewalPause))
}

// keepRenewed runs a renewal until the session ends.
func (s *Console) keepRenewed(x *session, c *web.Caller, r *renewal) {
	pause := minRenewalPause
	for due := r.due(c); !due.IsZero() && x.ctx.Err() == nil; {
		// Timers stop while the machine is suspended, but tokens age.
		if steady.Sleep(x.ctx, min(time.Until(due), web.RecheckInterval)) != nil {
			return
		}
		if time.Now().Before(due) {
			continue
		}
		var next *web.Caller
		err := r.refresh(x.ctx, &r.tokens)
		if err == nil {
			next, err = s.withToken(x.ctx, c, r.tokens.Token)
		}
		switch {
		case x.ctx.Err() != nil:
			return
		case errors.Is(err, openid.ErrEnded):
			s.failRenewal(x, c, errProviderEnded, err.Error())
		case errors.Is(err, openid.ErrDeclined) && c.HasExpired():
			s.failRenewal(x, c, errExpired, err.Error())
		case web.IsRejection(err) && c.HasExpired(): // the gate has logged it
			x.end(errRevoked)
		case err != nil:
			if pause == minRenewalPause {
				s.config.Log.Warn("the console cannot renew a user's token; retrying", "principal", c.Principal, "error", err.Error())
			}
			due, pause = time.Now().Add(pause), min(2*pause, maxRenewalPause)
		case next.Principal != c.Principal:
			s.failRenewal(x, c, errRevoked, "the refreshed token belongs to "+next.Principal)
		default:
			s.sessions.renew(x, next)
			c, due, pause = next, r.due(next), minRenewalPause
		}
	}
}

func (s *Console) failRenewal(x *session, c *web.Caller, why error, reason string) {
	s.config.Audit.AuthenticationFailed(audit.Event{Principal: c.Principal, Address: c.Address, Listener: service,
		Service: service, Operation: "Reauthenticate", Reason: "OpenID Connect: " + reason})
	x.end(why)
}

// withToken authenticates a caller again with another token.
func (s *Console) withToken(ctx context.Context, c *web.Caller, token string) (*web.Caller, error) {
	credentials := c.Credentials
	credentials.Token = token
	return s.gate.Authenticate(ctx, credentials)
}
