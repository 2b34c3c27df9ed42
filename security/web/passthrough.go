package web

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"weir/internal/net/handshake"
	"weir/security"
	"weir/security/connect"
	"weir/security/oauth"
)

// seedTimeout is how long a broker may take before the next one is asked.
const seedTimeout = 5 * time.Second

// passThrough lets the brokers of any cluster check a caller's password or token.
type passThrough struct {
	client    connect.Client // without a mechanism
	dial      Dial
	seeds     []string
	lastSeed  atomic.Int32 // has responded last
	passwords []string     // mechanisms
	claim     string       // of a token's user

	mu sync.Mutex
	// accepted has the mechanism that has last accepted a user's password. It is tried first, because brokers
	// log each attempt with another one as a failed authentication.
	accepted map[string]string
}

// PassThrough returns the Authenticator of a service that runs outside a broker. It reads a Kafka
// client's configs except the credentials. dial, if not nil, replaces TCP and TLS.
func PassThrough(get security.Setting, dial Dial) (Authenticator, error) {
	p := &passThrough{client: connect.Client{ClientID: "weir"}, dial: dial, accepted: map[string]string{}}
	if dial == nil {
		p.dial = (&net.Dialer{Timeout: 10 * time.Second}).DialContext
		if protocol, _ := get("security.protocol"); strings.HasSuffix(strings.ToUpper(protocol), "SSL") {
			ssl, err := security.NewSSL(get)
			if err != nil {
				return nil, err
			}
			p.client.TLS = ssl.Client
		}
	}
	servers, _ := get("bootstrap.servers")
	for _, seed := range strings.FieldsFunc(servers, func(c rune) bool { return c == ',' || c == ' ' }) {
		if _, address, hasScheme := strings.Cut(seed, "://"); hasScheme {
			seed = address
		}
		p.seeds = append(p.seeds, seed)
	}
	if len(p.seeds) == 0 {
		return nil, errors.New("bootstrap.servers is empty: set it to the host:port of a broker")
	}
	p.passwords = preferring(connect.MechanismName(get), []string{"SCRAM-SHA-512", "SCRAM-SHA-256", "PLAIN"})
	p.claim, _ = get("sasl.oauthbearer.sub.claim.name")
	return p, nil
}

// preferring returns the mechanisms with one of them moved to the front.
func preferring(first string, all []string) []string {
	if i := slices.Index(all, first); i > 0 {
		return slices.Concat(all[i:i+1], all[:i], all[i+1:])
	}
	return all
}

func (p *passThrough) mechanismsFor(user string) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return preferring(p.accepted[user], p.passwords)
}

func (p *passThrough) remember(user, mechanism string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.accepted) >= maxRemembered {
		clear(p.accepted)
	}
	p.accepted[user] = mechanism
}

func (*passThrough) Methods() Methods { return Methods{Password: true, Token: true} }

func (p *passThrough) Authenticate(ctx context.Context, c Credentials) (*Caller, error) {
	who := &Caller{Principal: "User:" + c.User, User: "User:" + c.User, Address: c.Address, Bootstrap: strings.Join(p.seeds, ",")}
	var candidates []security.Mechanism
	switch {
	case c.Token != "":
		candidates = append(candidates, connect.Token(c.Token))
		who.Principal, who.User = p.ownerOf(c.Token)
		who.Expires = oauth.ReadExpiry(c.Token)
	case c.User != "" && c.Password != "" && !strings.ContainsRune(c.User+c.Password, 0):
		for _, name := range p.mechanismsFor(who.User) {
			candidates = append(candidates, &security.Credentials{Mechanism: name, User: c.User, Password: c.Password})
		}
	case c.HasPassword():
		return nil, p.Methods().Reject("the username or password is empty or malformed")
	default:
		return nil, p.Methods().Reject("")
	}
	who.ID = who.User
	var rejection *Rejection
	var offered []string
	for _, m := range candidates {
		if offered != nil && !slices.Contains(offered, m.Name()) {
			continue
		}
		who.Dial = p.dialWith(m)
		err := p.try(ctx, who.Dial)
		if err == nil {
			if c.Token == "" {
				p.remember(who.User, m.Name())
			}
			return who, nil
		} else if e, ok := errors.AsType[*connect.MechanismError](err); ok {
			offered = e.Offered
		} else if e, ok := errors.AsType[*connect.RefusedError](err); ok {
			rejection = p.Methods().Reject(m.Name() + ": " + e.Code.Error()) // the message may repeat a token
		} else {
			return nil, err
		}
	}
	if rejection == nil && len(offered) == 0 { // no credentials would help
		return nil, errors.New("the listener at bootstrap.servers offers no SASL mechanism: check that address and " +
			"security.protocol. SASL cannot pass through weir proxy in mode single: use another mode, or configure sasl in the proxy")
	}
	if rejection == nil {
		text := fmt.Sprintf("the brokers do not accept this kind of credentials: their mechanisms are %.200v", offered)
		rejection = &Rejection{Public: text, Reason: text}
	}
	return nil, rejection
}

// ownerOf identifies the user of a token across its renewals. Kafka does not say which principal it has
// assigned, so tokens belong to one user only if they agree in all claims that usually determine it.
func (p *passThrough) ownerOf(token string) (principal, user string) {
	named := oauth.Names{User: p.claim}.Read(token)
	if named == nil {
		return "User:(unknown)", fmt.Sprintf("token %x", sha256.Sum256([]byte(token)))
	}
	user = fmt.Sprintf("token %q", named.Name)
	for _, claim := range []string{"iss", "sub", "azp", "client_id", "appid", "oid", "preferred_username", "email"} {
		if found := (oauth.Names{User: claim}).Read(token); found != nil {
			user += fmt.Sprintf(" %s=%q", claim, found.Name)
		}
	}
	// Brokers and proxies may authorize by these, so a token must not use the connections of a stronger one.
	for _, claim := range []string{"groups", "roles", "permissions", "scope", "scp"} {
		values := oauth.Names{Groups: claim}.ReadGroups(token)
		if claim == "scope" || claim == "scp" {
			values = strings.Fields(strings.Join(values, " "))
		}
		user += fmt.Sprintf(" %q", slices.Sorted(slices.Values(values)))
	}
	return "User:" + named.Name, user
}

func (p *passThrough) dialWith(m security.Mechanism) Dial {
	client := p.client
	client.Mechanism = m
	return func(ctx context.Context, network, address string) (nc net.Conn, err error) {
		ctx, cancel := handshake.WithTimeout(ctx, checkTimeout)
		defer cancel()
		if err = handshake.Step(ctx, func() (err error) { nc, err = p.dial(ctx, network, address); return err }); err != nil {
			return nil, err
		}
		return client.Secure(ctx, nc, address)
	}
}

// try authenticates at the first broker that responds.
func (p *passThrough) try(ctx context.Context, dial Dial) (err error) {
	first := int(p.lastSeed.Load())
	for i := range p.seeds {
		at := (first + i) % len(p.seeds)
		p.lastSeed.Store(int32(at))
		attempt, cancel := handshake.WithTimeout(ctx, seedTimeout)
		var nc net.Conn
		nc, err = dial(attempt, "tcp", p.seeds[at])
		cancel()
		if err == nil {
			nc.Close()
		}
		if err == nil || ctx.Err() != nil || errors.As(err, new(*connect.RefusedError)) || errors.As(err, new(*connect.MechanismError)) {
			break
		}
	}
	return err
}
