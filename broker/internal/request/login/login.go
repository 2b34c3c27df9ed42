package login

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/controller"
	"weir/security"
	"weir/security/jaas"
)

// Config has the settings and dependencies of Logins.
type Config struct {
	Settings *config.Static
	// File is the path of the JAAS login configuration file, from the Java option
	// java.security.auth.login.config, or "".
	File string
	Log  *slog.Logger
	Now  func() time.Time
}

// Logins has the rules of all secured listeners of a broker. It is safe for concurrent use.
type Logins struct {
	cfg       Config
	file      *jaas.File // nil if there is no such file, or it cannot be read
	fileErr   error      // why it cannot be read
	listeners map[string]*Listener
	nodes     nodes
	process   *process
	altering  [2]sync.Mutex // held while altered settings of TLS, and of SASL, are applied
	altered   atomic.Pointer[config.Layers]
	closed    atomic.Bool
	recovers  atomic.Bool                              // see SetRecovering
	image     atomic.Pointer[func() *controller.Image] // nil until the node has metadata

	clientStores map[string]*security.SSL // for listeners that only other nodes have, by name
}

// Open reads the settings of all listeners and the files that they name. The error names the
// listener, the setting and the file. ctx ends requests to token issuers that do not answer.
func Open(ctx context.Context, c Config) (*Logins, error) {
	endpoints, err := config.Listeners(c.Settings)
	if err != nil {
		return nil, err
	}
	x := &Logins{cfg: c, listeners: map[string]*Listener{}}
	if x.process, err = newProcess(x.isNode); err != nil {
		return nil, err
	}
	x.readFile(endpoints)
	for _, e := range endpoints {
		if e.Protocol == config.Plaintext || x.listeners[e.Name] != nil {
			continue
		}
		l, err := x.open(ctx, e)
		if err != nil {
			x.Close()
			return nil, fmt.Errorf("listener %s (%s): %w", e.Name, e.Protocol, err)
		}
		x.listeners[e.Name] = l
	}
	if err := x.openNodes(endpoints); err != nil {
		x.Close()
		return nil, err
	}
	return x, nil
}

// usesSASL reports whether clients log in with SASL on a listener.
func usesSASL(p config.Protocol) bool { return p == config.SASLPlaintext || p == config.SASLSSL }

// readFile reads the login configuration file if a listener may need it. As in Kafka, mistakes in
// it do not matter to listeners that have their login modules in their settings.
func (x *Logins) readFile(endpoints []config.Listener) {
	if x.cfg.File == "" ||
		!slices.ContainsFunc(endpoints, func(e config.Listener) bool {
			return usesSASL(e.Protocol)
		}) {
		return
	}
	const option = "java.security.auth.login.config in KAFKA_OPTS"
	text, err := os.ReadFile(x.cfg.File)
	if err != nil {
		x.fileErr = fmt.Errorf("%s: %w", option, err)
		return
	}
	if x.file, err = jaas.ParseFile(text); err != nil {
		x.fileErr = fmt.Errorf("%s: %s: %w", option, x.cfg.File, err)
	}
}

// Listener returns the rules of a listener, or nil for a PLAINTEXT listener. If x is nil, all
// listeners are PLAINTEXT.
func (x *Logins) Listener(name string) *Listener {
	if x == nil {
		return nil
	}
	return x.listeners[name]
}

// SetMetadata provides the metadata. From then on, the listeners accept its SCRAM users and
// delegation tokens, and this node uses it to find the listeners of other nodes.
func (x *Logins) SetMetadata(image func() *controller.Image) { x.image.Store(&image) }

// Close stops the updates of the token issuers' keys.
func (x *Logins) Close() {
	x.closed.Store(true)
	for _, l := range x.listeners {
		l.close()
	}
}

// Check returns an error if a listener cannot use altered TLS settings of this node, for example a
// key store that does not exist. As in Kafka, altered SASL settings are not checked, except by checkValidator.
func (x *Logins) Check(layers *config.Layers) error {
	for name, l := range x.listeners {
		if err := l.check(layers); err != nil {
			return fmt.Errorf("listener %s: %w", name, err)
		}
	}
	return nil
}

// Follow returns a raft.Subscriber that applies changes of the node's dynamic settings. If new
// settings are invalid, it logs the error, and the old settings stay in use.
func (x *Logins) Follow(node int32) func(old, img *controller.Image, delta *controller.Delta) {
	return func(_, img *controller.Image, delta *controller.Delta) {
		changed := func(r controller.Resource) bool { return r.Type == controller.BrokerConfig }
		if !slices.ContainsFunc(delta.Configs, changed) {
			return
		}
		layers := img.Layers(x.cfg.Settings, node)
		if err := layers.CheckStoredSecurity(node); err != nil { // not fatal: only a running broker can remove the config
			x.cfg.Log.Error("a stored security config has no effect", "error", err.Error())
		}
		if len(x.listeners) == 0 {
			return
		}
		x.altered.Store(&layers)
		done := make(chan struct{})
		go func() {
			defer close(done)
			x.alter()
		}()
		select {
		case <-done:
		case <-time.After(alterWait):
		}
	}
}

// alterWait is how long new metadata waits for altered settings. A setting can name a server that
// does not answer, and the node needs its metadata to work.
const alterWait = time.Second

// alter applies the latest settings to all listeners.
func (x *Logins) alter() {
	for i, alter := range []func(*Listener, *config.Layers) error{
		(*Listener).alterTLS, (*Listener).alterSASL,
	} {
		x.altering[i].Lock()
		layers := x.altered.Load()
		for name, l := range x.listeners {
			if err := alter(l, layers); err != nil {
				x.cfg.Log.Warn("cannot apply the updated security configuration of a listener; the previous "+
					"one stays in use", "listener", name, "error", err.Error())
			}
		}
		x.altering[i].Unlock()
	}
	if x.closed.Load() { // Close has not seen the new keys
		for _, l := range x.listeners {
			l.close()
		}
	}
}
