package login

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"weir/config"
	"weir/protocol"
	"weir/security"
	"weir/security/connect"
	"weir/security/jaas"
	"weir/security/kerberos"
	"weir/security/oauth"
	"weir/security/sasl"
)

// mechanisms are the SASL mechanisms of a listener. They are never changed.
type mechanisms struct {
	names   []string         // those that the listener offers
	omitted map[string]error // why it does not offer the other enabled ones
	all     []mechanism
	read    lookups
}

type mechanism struct {
	begin    func() sasl.Exchange
	reauthMs int64                   // connections.max.reauth.ms
	keys     oauth.Keys              // nil: the mechanism needs none
	user     protocol.ConfiguredUser // the zero value: the login module has no SCRAM user
}

// close stops the updates of the keys that are not among those of other. other may be nil.
func (m *mechanisms) close(other *mechanisms) {
	for i := range m.all {
		keys := m.all[i].keys
		if keys != nil &&
			(other == nil || !slices.ContainsFunc(other.all, func(o mechanism) bool {
				return o.keys == keys
			})) {
			keys.Close()
		}
	}
}

// reader reads the SASL settings of one listener.
type reader struct {
	l   *Listener
	get func(string) (string, bool)
}

// openMechanisms reads sasl.enabled.mechanisms and the settings of each mechanism. After a change
// of settings, old has the previous mechanisms, and the new ones reuse the keys of token issuers.
//
// The config often applies to all listeners, of which each has login modules for only some
// mechanisms. At the start, the others are omitted. A change that would omit one more is rejected,
// because a typo could lock out clients and nodes.
func (l *Listener) openMechanisms(
	ctx context.Context, layers *config.Layers, old *mechanisms,
) (*mechanisms, error) {
	out := &mechanisms{read: lookups{}, omitted: map[string]error{}}
	r := &reader{l, out.read.record(layers.ForListener(l.endpoint.Name))}
	enabled, _ := r.get("sasl.enabled.mechanisms")
	for _, name := range splitList(enabled) {
		m, err := r.open(ctx, name, old)
		if _, ok := errors.AsType[unusableError](err); ok && (old == nil || old.omitted[name] != nil) {
			out.omitted[name] = err
			continue
		}
		if err == nil {
			m.reauthMs, err = r.reauthMs(name)
		}
		if err != nil {
			out.close(old)
			return nil, err
		}
		out.names, out.all = append(out.names, name), append(out.all, m)
	}
	log := l.logins.cfg.Log.With("listener", l.endpoint.Name)
	if len(out.names) == 0 {
		err := errors.New("sasl.enabled.mechanisms is empty, so no client could authenticate")
		if len(out.omitted) > 0 {
			err = out.omitted[splitList(enabled)[0]]
		}
		// Without any JAAS configuration, Kafka does not start either.
		if old != nil || l.servesNodes() || len(out.omitted) > 0 && l.logins.file == nil {
			return nil, err
		}
		log.Warn("this listener admits no client", "error", err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(out.omitted)) {
		log.Warn("this listener does not offer the SASL mechanism "+name, "error", out.omitted[name].Error())
	}
	return out, nil
}

// unusableError says why nobody can authenticate with an enabled mechanism: it is unknown, or has
// no login module.
type unusableError struct{ error }

func unusable(format string, args ...any) error { return unusableError{fmt.Errorf(format, args...)} }

func (r *reader) open(ctx context.Context, name string, old *mechanisms) (mechanism, error) {
	none := mechanism{}
	switch name {
	case sasl.Plain, sasl.SCRAM256, sasl.SCRAM512, sasl.OAuthBearer, kerberos.Mechanism:
	default:
		return none, unusable("sasl.enabled.mechanisms: %s is not supported: use one or more "+
			"of %s", name, strings.Join(supported, ", "))
	}
	module, err := r.module(name)
	if err != nil && name == kerberos.Mechanism {
		return none, fmt.Errorf("%w. GSSAPI (Kerberos) is Kafka's default. For another mechanism, set "+
			"sasl.enabled.mechanisms to one or more of %s", err, strings.Join(supported, ", "))
	}
	if err != nil {
		return none, err
	}
	handler := r.mechanismSetting(name, "sasl.server.callback.handler.class")
	if name == sasl.OAuthBearer {
		return r.openOAuth(ctx, module, handler, old)
	}
	if handler != "" && !strings.HasPrefix(handler, "org.apache.kafka.common.security.") {
		return none, fmt.Errorf("sasl.server.callback.handler.class=%s: Java classes cannot be "+
			"loaded, and without it %s would accept other users", handler, name)
	}
	if name == kerberos.Mechanism {
		server, err := kerberos.NewServer(kerberos.Config{
			Get: r.get, Module: module, Property: connect.SystemProperty,
		})
		if err != nil {
			return none, err
		}
		return mechanism{begin: server.Begin}, nil
	}
	if name == sasl.Plain {
		return mechanism{begin: sasl.NewPlainUsers(module.Users()).Begin}, nil
	}
	store, err := r.l.logins.store(name, module)
	if err != nil {
		return none, err
	}
	scram, err := sasl.NewSCRAM(name, store, r.nowMs)
	if err != nil {
		return none, err
	}
	return mechanism{begin: scram.Begin, user: protocol.ConfiguredUser{Name: store.own, Mechanism: name, Config: r.modulePlace(name)}}, nil
}

var supported = []string{
	sasl.Plain, sasl.SCRAM256, sasl.SCRAM512, sasl.OAuthBearer, kerberos.Mechanism,
}

func (r *reader) nowMs() int64 { return r.l.logins.cfg.Now().UnixMilli() }

// mechanismSetting returns a setting of a mechanism. It looks up
// listener.name.<listener>.<mechanism>.KEY, then listener.name.<listener>.KEY, and then KEY.
func (r *reader) mechanismSetting(name, key string) string {
	if v, ok := r.get(strings.ToLower(name) + "." + key); ok {
		return v
	}
	v, _ := r.get(key)
	return v
}

func (r *reader) reauthMs(name string) (int64, error) {
	const key = "connections.max.reauth.ms"
	text := r.mechanismSetting(name, key)
	ms, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%s=%s is not a number of milliseconds", key, text)
	}
	return ms, nil
}

// moduleOf maps each mechanism to its JAAS login module.
var moduleOf = map[string]string{
	sasl.Plain:       jaas.Plain,
	sasl.SCRAM256:    jaas.SCRAM,
	sasl.SCRAM512:    jaas.SCRAM,
	sasl.OAuthBearer: jaas.OAuthBearer,

	kerberos.Mechanism: jaas.Kerberos,
}

// module returns the JAAS login module of a mechanism. It is in the sasl.jaas.config of the
// listener and the mechanism, or else in the login configuration file.
func (r *reader) module(name string) (jaas.Module, error) {
	key := strings.ToLower(name) + ".sasl.jaas.config"
	full := r.moduleSetting(name)
	short := moduleOf[name][strings.LastIndexByte(moduleOf[name], '.')+1:]
	if text, ok := r.get(key); ok {
		m, err := jaas.ParseSetting(text)
		if err == nil && m.Name != moduleOf[name] {
			err = unusable("%s needs %s", name, short)
		}
		if err != nil {
			return m, fmt.Errorf("%s: %w", full, err)
		}
		return m, nil
	}
	if err := r.l.logins.fileErr; err != nil {
		return jaas.Module{}, err
	}
	file := r.l.logins.file
	if file == nil {
		if text, ok := r.get("sasl.jaas.config"); ok && text != "" {
			return jaas.Module{}, fmt.Errorf("sasl.jaas.config must be prefixed with the listener and the "+
				"mechanism: rename it to %s", full)
		}
		return jaas.Module{}, unusable("%s has no login module: set %s, or specify a JAAS file in "+
			"KAFKA_OPTS (-Djava.security.auth.login.config=FILE)", name, full)
	}
	modules, err := file.Server(r.l.endpoint.Name)
	if err != nil {
		return jaas.Module{}, fmt.Errorf("%s: %w", r.l.logins.cfg.File, err)
	}
	for _, m := range modules {
		if m.Name == moduleOf[name] {
			return m, nil
		}
	}
	if name != sasl.OAuthBearer && name != kerberos.Mechanism {
		// This is no error in Kafka either: SCRAM finds its users in the metadata, and PLAIN has no
		// users.
		return jaas.Module{Name: moduleOf[name]}, nil
	}
	return jaas.Module{}, unusable("%s has no %s for the mechanism %s: add one, or set %s",
		r.l.logins.cfg.File, short, name, full)
}

// moduleSetting returns the full name of the setting with the login module of a mechanism.
func (r *reader) moduleSetting(mechanism string) string {
	return "listener.name." + strings.ToLower(r.l.endpoint.Name) + "." +
		strings.ToLower(mechanism) + ".sasl.jaas.config"
}

// modulePlace returns the setting or the file that has the login module of a mechanism, for people.
func (r *reader) modulePlace(mechanism string) string {
	full := r.moduleSetting(mechanism)
	if s := r.l.logins.cfg.Settings; s.IsSet(full) {
		return full + " (" + s.Origin(full) + ")"
	}
	if _, isDynamic := r.get(strings.ToLower(mechanism) + ".sasl.jaas.config"); isDynamic {
		return full
	}
	return r.l.logins.cfg.File
}

// checkValidator rejects OAUTHBEARER with keys that nothing uses. The module's option is Strimzi's.
func (r *reader) checkValidator(module jaas.Module) error {
	url, _ := ofOAuth(r.get)("sasl.oauthbearer.jwks.endpoint.url")
	hasKeys := url != "" || module.Options["oauth.jwks.endpoint.uri"] != ""
	if !hasKeys || r.mechanismSetting(sasl.OAuthBearer, "sasl.server.callback.handler.class") != "" {
		return nil
	}
	return fmt.Errorf("OAUTHBEARER has a JWKS URL but no validator, so it would accept unsigned tokens for any user: "+
		"set listener.name.%s.oauthbearer.sasl.server.callback.handler.class="+
		"org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler", strings.ToLower(r.l.endpoint.Name))
}

// openOAuth opens OAUTHBEARER. Unless the settings name Kafka's validator, tokens are not checked,
// and a client can log in as any user.
func (r *reader) openOAuth(
	ctx context.Context, module jaas.Module, handler string, old *mechanisms,
) (mechanism, error) {
	none := mechanism{}
	if err := r.checkValidator(module); err != nil {
		return none, err
	}
	switch class := handler[strings.LastIndexByte(handler, '.')+1:]; {
	case class == "OAuthBearerValidatorCallbackHandler":
	case handler == "", class == "OAuthBearerUnsecuredValidatorCallbackHandler":
		u, err := oauth.NewUnsecured(module.Options, r.nowMs)
		if err != nil {
			return none, err
		}
		if old == nil {
			r.l.logins.cfg.Log.Warn("OAUTHBEARER accepts unsigned tokens: any client can authenticate as any user. "+
				"Set sasl.server.callback.handler.class to "+
				"org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler to "+
				"verify signatures",
				"listener", r.l.endpoint.Name)
		}
		return mechanism{begin: func() sasl.Exchange { return sasl.NewOAuthBearer(u.Check) }}, nil
	default:
		return none, fmt.Errorf("sasl.server.callback.handler.class=%s: Java classes cannot be "+
			"loaded; OAuthBearerValidatorCallbackHandler is built in", handler)
	}
	if old != nil {
		for i := range old.all {
			if old.all[i].keys != nil { // reading them again could take long
				return old.all[i], nil
			}
		}
	}
	secure, err := secureKeys(module)
	if err != nil {
		return none, err
	}
	log := r.l.logins.cfg.Log.With("listener", r.l.endpoint.Name)
	keys, err := oauth.OpenKeys(ctx, oauth.Source{Get: ofOAuth(r.atStart()), TLS: secure, Log: log})
	if err != nil {
		return none, err
	}
	v, err := oauth.NewValidator(ofOAuth(r.get), keys, r.nowMs)
	if err != nil {
		keys.Close()
		return none, err
	}
	return mechanism{
		begin: func() sasl.Exchange { return sasl.NewOAuthBearer(v.Check) },
		keys:  keys,
	}, nil
}

// ofOAuth looks up settings that can differ between the SASL mechanisms of a listener.
func ofOAuth(get func(string) (string, bool)) func(string) (string, bool) {
	return func(name string) (string, bool) {
		if v, ok := get("oauthbearer." + name); ok {
			return v, true
		}
		return get(name)
	}
}

// secureKeys returns the TLS configuration for the token issuer. As in Kafka, it consists of the
// options of the login module whose names begin with ssl. Without such options it is nil.
func secureKeys(module jaas.Module) (func(host string) *tls.Config, error) {
	ssl, err := security.OptionsSSL(module.Options)
	if err != nil {
		return nil, fmt.Errorf("options of the login module for OAUTHBEARER: %w", err)
	}
	if ssl == nil {
		return nil, nil
	}
	return ssl.Client, nil
}

// atStart looks up settings as they were when the broker started, without later changes by clients.
// A client with the permission to alter settings must not choose the URL or file from which the
// broker reads keys (CVE-2025-27817).
func (r *reader) atStart() func(string) (string, bool) {
	return (&config.Layers{Static: r.l.logins.cfg.Settings}).ForListener(r.l.endpoint.Name)
}
