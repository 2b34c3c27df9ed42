package file

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"weir/config"
	"weir/config/demand"
	"weir/internal/text/lazyregexp"
	"weir/internal/text/spelling"
	"weir/security"
	"weir/security/connect"
	"weir/security/jaas"
	"weir/security/kerberos"
	"weir/security/oauth"
	saslserver "weir/security/sasl"
)

// splitMechanisms separates the mechanisms that check the passwords of users from others.
func splitMechanisms(s *sasl) (withPassword, others []string) {
	for _, m := range s.Mechanisms {
		if m == saslserver.OAuthBearer || m == kerberos.Mechanism {
			others = append(others, m)
		} else {
			withPassword = append(withPassword, m)
		}
	}
	return withPassword, others
}

// readSettings reads a properties file with settings of Kafka.
func (f *File) readSettings(name string) (security.Setting, error) {
	text, err := f.readFile(name)
	if err != nil {
		return nil, err
	}
	source, err := config.FromProperties(name, text)
	if err != nil {
		return nil, err
	}
	f.settings[name] = source.Values
	for _, key := range slices.Sorted(maps.Keys(source.Values)) {
		// The file can be that of a broker, with configs of its plugins. So only near misses are reported.
		near := config.Nearest(config.BrokerScope, key)
		if near == "" || config.Lookup(config.BrokerScope, key) != nil || spelling.Similar(key, []string{near}) == "" {
			continue
		}
		text := fmt.Sprintf("%s: unknown config %s: did you mean %s?", name, key, near)
		if strings.HasPrefix(near, "sasl.oauthbearer.expected.") && source.Values[near] == "" {
			return nil, errors.New(text) // tokens would not be restricted
		}
		f.cautions = append(f.cautions, "warning: "+text)
	}
	return connect.Properties(source.Values).Lookup, nil
}

// loadMechanism returns the mechanism with which the proxy logs in to the brokers, from a file with
// the settings of a Kafka client.
func (f *File) loadMechanism(d *decoder, c *credentials, line int) security.Mechanism {
	get, err := f.readClientSettings(c.SettingsFile)
	if err == nil && (c.Mechanism != "" || c.User != "" || c.Password != "" || c.PasswordFile != "" || c.PasswordEnv != "") {
		err = errors.New("it replaces all other keys: remove them")
	}
	if err == nil {
		_, err = checkedProtocol(get)
	}
	var m security.Mechanism
	if err == nil {
		m, err = connect.ReadMechanism(get)
	}
	if err != nil {
		d.addProblem(line, "upstream-sasl: settings-file: %v", err)
		return nil
	}
	return m
}

// listenerDemands are the configs of a Kafka listener that secure those mechanisms, and that the proxy
// cannot act on.
var listenerDemands = []demand.Rule{
	{Of: demand.Proxy, Key: "sasl.oauthbearer.jwt.validator.class", Demands: demand.IsCustomClass, UsedBy: demand.Tokens,
		Problem: demand.ForeignClass("reject more tokens than the built-in validator")},
	{Of: demand.Proxy, Key: "sasl.server.callback.handler.class", Demands: demand.IsCustomClass,
		Problem: demand.ForeignClass("reject more clients than the built-in mechanisms")},
	{Of: demand.Proxy, Key: "principal.builder.class", Demands: demand.IsCustomClass,
		Problem: demand.ForeignClass("rename or reject users")},
}

// listenerPrefix matches the prefix of a broker's configs for one listener, and for one of those mechanisms.
var listenerPrefix = lazyregexp.New(`^listener\.name\.[^.]+\.(oauthbearer\.|gssapi\.)?`)

// checkListenerDemands also checks the configs with a listener's prefix, which the proxy does not read.
func checkListenerDemands(values map[string]string, port demand.Features) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		key := listenerPrefix().ReplaceAllString(name, "")
		if strings.HasPrefix(key, "sasl.oauthbearer.expected.") && port&demand.Tokens != 0 && values[name] != "" && values[key] == "" {
			return fmt.Errorf("%s restricts tokens, but the proxy reads no listener's prefix: set %s", name, key)
		}
		one := map[string]string{key: values[name]}
		if err := demand.Check(demand.Proxy, port, func(key string) string { return one[key] }, listenerDemands...); err != nil {
			return err
		}
	}
	return nil
}

// openMechanisms opens mechanisms that check credentials of other servers, by the settings of a
// Kafka listener. groupsClaim is the claim of bearer tokens that lists the groups of the user.
func (f *File) openMechanisms(
	names []string, file, groupsClaim string,
) (map[string]func() saslserver.Exchange, error) {
	switch {
	case len(names) == 0:
		return nil, errors.New("settings-file is only for the mechanisms OAUTHBEARER and GSSAPI: add one of them")
	case file == "":
		return nil, fmt.Errorf("%v needs settings-file, a file with the configuration of a Kafka listener", names)
	}
	get, err := f.readSettings(file)
	if err != nil {
		return nil, err
	}
	port := demand.Tokens.If(slices.Contains(names, saslserver.OAuthBearer))
	if err := checkListenerDemands(f.settings[file], port); err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	out := map[string]func() saslserver.Exchange{}
	if slices.Contains(names, saslserver.OAuthBearer) {
		check, err := f.openTokenCheck(get, oauth.Names{Groups: groupsClaim})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		out[saslserver.OAuthBearer] = func() saslserver.Exchange { return saslserver.NewOAuthBearer(check) }
	}
	if slices.Contains(names, kerberos.Mechanism) {
		module, err := connect.ReadModule(get)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		server, err := kerberos.NewServer(kerberos.Config{
			Get: get, Module: module, Property: connect.SystemProperty,
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		out[kerberos.Mechanism] = server.Begin
	}
	return out, nil
}

// openTokenCheck returns the check of bearer tokens. Unlike a broker, the proxy never accepts
// tokens without a signature.
func (f *File) openTokenCheck(get security.Setting, names oauth.Names) (saslserver.TokenCheck, error) {
	from := oauth.Source{Get: oauth.Setting(get), Log: f.log}
	if text, ok := get("sasl.jaas.config"); ok {
		module, err := jaas.ParseSetting(text)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		ssl, err := security.OptionsSSL(module.Options)
		if err != nil {
			return nil, fmt.Errorf("sasl.jaas.config: %w", err)
		}
		if ssl != nil {
			from.TLS = ssl.Client
		}
	}
	// An issuer that is down must not keep the proxy from serving other clients, or from using a
	// new certificate.
	from.Patient = !f.checking
	url, _ := get("sasl.oauthbearer.jwks.endpoint.url")
	from.Known = f.knownKeys[url]
	keys, err := oauth.OpenKeys(context.Background(), from)
	if err != nil {
		return nil, err
	}
	f.opened = append(f.opened, keyCloser{keys})
	f.keys[url] = keys
	v, err := oauth.NewValidator(from.Get, keys, func() int64 { return time.Now().UnixMilli() })
	if err != nil {
		return nil, err
	}
	return func(token string) (*saslserver.Identity, error) {
		if len(keys.Find("")) == 0 {
			return nil, fmt.Errorf("%w: cannot fetch the token issuer's keys", saslserver.ErrUnavailable)
		}
		who, err := v.Check(token)
		if err == nil {
			who.Groups = names.ReadGroups(token)
			who.PossibleGroups = names.ReadPossibleGroups(token)
			who.HasUnknownGroups = !names.ListsGroups(token)
		}
		return who, err
	}, nil
}

type keyCloser struct{ oauth.Keys }

func (c keyCloser) Close() error {
	c.Keys.Close()
	return nil
}
