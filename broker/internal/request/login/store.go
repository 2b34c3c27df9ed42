package login

import (
	"crypto/rand"
	"encoding/base64"
	"maps"
	"slices"
	"strings"
	"sync"

	"weir/controller"
	"weir/protocol"
	"weir/security/jaas"
	"weir/security/sasl"
)

// store implements sasl.SCRAMStore for one mechanism. It looks up credentials in the metadata, and
// also accepts the broker's own login.
//
// In Kafka, the brokers' own user must be in the metadata, where kafka-storage stores it when it
// formats the directory. Nodes of Weir log in to each other before they have metadata. So a
// listener accepts the user name and the password of its ScramLoginModule until the metadata has a
// credential for that user. This user is also the first administrator of a new cluster. Its stored
// credentials cannot be deleted, because that would revive a replaced password: see ConfiguredUsers.
type store struct {
	x         *Logins
	mechanism string
	number    int8 // of the mechanism in the metadata
	own       string
	ownKey    sasl.Credential
	tokens    tokenCache
}

func (x *Logins) store(mechanism string, module jaas.Module) (*store, error) {
	s := &store{x: x, mechanism: mechanism, number: 1, own: module.Options["username"]}
	if mechanism == sasl.SCRAM512 {
		s.number = 2
	}
	if s.own == "" {
		return s, nil
	}
	var err error
	s.ownKey, err = sasl.NewCredential(mechanism, module.Options["password"], newSalt(),
		sasl.MinIterations)
	return s, err
}

// ConfiguredUsers returns the users in this node's SCRAM login modules: those of its listeners, and those with
// which it authenticates to other nodes, which may be stopped, or of a release that does not tell its own.
func (x *Logins) ConfiguredUsers() (users []protocol.ConfiguredUser) {
	for _, name := range slices.Sorted(maps.Keys(x.listeners)) {
		if offered := x.listeners[name].sasl.Load(); offered != nil {
			for _, m := range offered.all {
				if m.user.Name != "" {
					users = append(users, m.user)
				}
			}
		}
	}
	for _, p := range x.scramLogins() {
		users = append(users, protocol.ConfiguredUser{Name: p.User, Mechanism: p.Mechanism, Config: p.place})
	}
	return users
}

// newSalt returns a random salt.
func newSalt() string { return rand.Text() }

// User implements sasl.SCRAMStore.
func (s *store) User(name string) (sasl.Credential, bool) {
	if img := s.x.metadata(); img != nil {
		if c, ok := img.SCRAMCredential(name, s.number); ok {
			return sasl.Credential{
				Salt:       []byte(c.Salt),
				StoredKey:  []byte(c.StoredKey),
				ServerKey:  []byte(c.ServerKey),
				Iterations: int(c.Iterations),
			}, true
		}
	}
	if s.own != "" && name == s.own {
		return s.ownKey, true
	}
	return sasl.Credential{}, false
}

// Token implements sasl.SCRAMStore.
func (s *store) Token(id string) (sasl.Token, bool) {
	img := s.x.metadata()
	secret := s.x.cfg.Settings.String("delegation.token.secret.key")
	if img == nil || secret == "" {
		return sasl.Token{}, false
	}
	t := img.DelegationToken(id)
	if t == nil {
		return sasl.Token{}, false
	}
	key, err := s.tokens.credential(s.mechanism, id, secret)
	if err != nil {
		return sasl.Token{}, false
	}
	_, owner, _ := strings.Cut(t.Owner, ":")
	return sasl.Token{Credential: key, Owner: owner, ExpiresMs: min(t.ExpiresMs, t.MaxMs)}, true
}

// maxTokens limits the cached credentials of delegation tokens. When the cache is full, it is
// emptied.
const maxTokens = 1000

// tokenCache caches the credentials of delegation tokens, because it takes about a millisecond to
// compute one. The zero value is ready to use.
type tokenCache struct {
	mu   sync.Mutex
	byID map[string]sasl.Credential
}

func (c *tokenCache) credential(mechanism, id, secret string) (sasl.Credential, error) {
	c.mu.Lock()
	key, ok := c.byID[id]
	c.mu.Unlock()
	if ok {
		return key, nil
	}
	password := base64.StdEncoding.EncodeToString(controller.TokenHMAC(secret, id))
	key, err := sasl.NewCredential(mechanism, password, newSalt(), sasl.MinIterations)
	if err != nil {
		return key, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID == nil || len(c.byID) >= maxTokens {
		c.byID = map[string]sasl.Credential{}
	}
	c.byID[id] = key
	return key, nil
}
