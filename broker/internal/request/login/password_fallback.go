package login

import (
	"context"
	"crypto/subtle"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"weir/protocol"
	"weir/security"
	"weir/security/connect"
	"weir/security/sasl"
)

// passwordLogin logs in to other nodes with the user and the password of a JAAS login module. If
// another node refuses the password, it logs in as a known process instead: see processMechanism.
type passwordLogin struct {
	*security.Credentials
	logins *Logins
	place  string // the setting or the file that has the password

	mu      sync.Mutex
	refused map[string]bool // addresses that have accepted this process, but not the password
	told    time.Time       // when the log last named the setting
}

// secure logs in to the node at an address. dial opens another connection after a refusal.
func (p *passwordLogin) secure(
	ctx context.Context, c connect.Client, nc net.Conn, address string,
	dial func() (net.Conn, error),
) (net.Conn, error) {
	order := []security.Mechanism{p.Credentials, p.logins.process.asUser(p.User)}
	if p.hasRefused(address) {
		slices.Reverse(order)
	}
	c.Mechanism = order[0]
	out, err := c.Secure(ctx, nc, address)
	if !isRefusal(err) {
		return out, err
	}
	if nc, again := dial(); again == nil {
		c.Mechanism = order[1]
		if out, again = c.Secure(ctx, nc, address); again == nil {
			p.setRefused(address, order[1] != p.Credentials)
			return out, nil
		}
		if order[1] == p.Credentials {
			err = again
		}
	}
	if !isRefusal(err) {
		return nil, err
	}
	if p.logins.recovers.Load() && p.isOutdated() {
		err = &RestoredPasswordError{p.User, p.place, err}
		if p.isTimeToTell() {
			p.logins.cfg.Log.Warn(err.Error())
		}
		return nil, err
	}
	if p.isTimeToTell() {
		p.logins.cfg.Log.Warn("other nodes reject this node's password: change it in "+p.place+
			", and restart this node", "user", p.User, "address", address)
	}
	return nil, fmt.Errorf("%w (if the password of the user %s was changed, also change it in %s)",
		err, p.User, p.place)
}

// SetRecovering tells that the metadata may be older than the configuration, as in a backup.
func (x *Logins) SetRecovering() { x.recovers.Store(true) }

// RestoredPasswordError reports that a recovery cannot authenticate, because the stored metadata has another
// password than the configuration. Neither replaces the other: either one may have been revoked.
type RestoredPasswordError struct {
	user, place string
	cause       error
}

// Error implements error.
func (e *RestoredPasswordError) Error() string {
	return fmt.Sprintf("%v. The password of user %s in %s differs from the one in the stored metadata. On all nodes, configure "+
		"the password from the time of the backup there, or else a new user name, which must be in super.users if there is an "+
		`authorizer. Then run the commands again, and start the nodes. Last, run "weir users set-password %[2]s", and `+
		"change the configuration back", e.cause, e.user, e.place)
}

// Unwrap returns the rejection.
func (e *RestoredPasswordError) Unwrap() error { return e.cause }

// isRefusal reports whether another node has rejected this node's credentials.
func isRefusal(err error) bool {
	return errors.As(err, new(*connect.RefusedError)) || errors.Is(err, errStranger)
}

func (p *passwordLogin) hasRefused(address string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refused[address]
}

func (p *passwordLogin) setRefused(address string, refused bool) {
	p.mu.Lock()
	if refused && p.refused == nil {
		p.refused = map[string]bool{}
	}
	if refused {
		p.refused[address] = true
	} else {
		delete(p.refused, address)
	}
	p.mu.Unlock()
	if refused && !p.logins.recovers.Load() && p.isTimeToTell() {
		p.logins.cfg.Log.Warn("the password with which this node authenticates to other nodes was changed. "+
			"The node keeps running, but before its next start, change the password in "+p.place,
			"user", p.User)
	}
}

// tellPause is the time between two log lines about the password.
const tellPause = 10 * time.Minute

func (p *passwordLogin) isTimeToTell() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.logins.cfg.Now()
	if !p.told.IsZero() && now.Sub(p.told) < tellPause {
		return false
	}
	p.told = now
	return true
}

// isOutdated reports whether the metadata has another password for the user.
func (p *passwordLogin) isOutdated() bool {
	number := int8(slices.Index([]string{sasl.SCRAM256, sasl.SCRAM512}, p.Mechanism) + 1)
	img := p.logins.metadata()
	if img == nil || number == 0 {
		return false
	}
	now, ok := img.SCRAMCredential(p.User, number)
	if !ok {
		return false
	}
	own, err := sasl.NewCredential(p.Mechanism, p.Password, string(now.Salt), int(now.Iterations))
	return err != nil || subtle.ConstantTimeCompare(own.StoredKey, []byte(now.StoredKey)) != 1
}

// Incarnation returns the id of this process.
func (x *Logins) Incarnation() protocol.UUID { return x.process.id }

// Remember records that this node has logged in to a process of another node. That process may log
// in to this node until it ends, even if its password is changed. Brokers are in the metadata, so
// this matters only for nodes that are only controllers.
func (x *Logins) Remember(node int32, id protocol.UUID) {
	if len(x.nodes.controllers) == 0 || node < 0 || x.isNode(id) {
		return
	}
	own, ok := x.nodes.controllers[0].Mechanism.(*passwordLogin)
	// An outdated password proves nothing about the other end.
	if !ok || own.isOutdated() {
		return
	}
	x.process.mu.Lock()
	defer x.process.mu.Unlock()
	if x.process.met == nil {
		x.process.met = map[int32]protocol.UUID{}
	}
	x.process.met[node] = id
}

// isNode reports whether a process belongs to the cluster.
func (x *Logins) isNode(id protocol.UUID) bool {
	if id == x.process.id {
		return true
	}
	if img := x.metadata(); img != nil {
		for _, b := range img.Brokers() {
			if b.Incarnation == id {
				return true
			}
		}
	}
	x.process.mu.Lock()
	defer x.process.mu.Unlock()
	for _, met := range x.process.met {
		if met == id {
			return true
		}
	}
	return false
}

// NodeUsers returns the users with a SCRAM password as which this node logs in to other nodes.
func (x *Logins) NodeUsers() []string {
	var users []string
	for _, p := range x.scramLogins() {
		if !slices.Contains(users, p.User) {
			users = append(users, p.User)
		}
	}
	return users
}

func (x *Logins) scramLogins() (all []*passwordLogin) {
	for _, c := range append(slices.Clip(x.nodes.controllers), x.nodes.brokers) {
		if c == nil {
			continue
		}
		if p, ok := c.Mechanism.(*passwordLogin); ok && strings.HasPrefix(p.Mechanism, "SCRAM") {
			all = append(all, p)
		}
	}
	return all
}
