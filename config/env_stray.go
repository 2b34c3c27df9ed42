package config

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"weir/config/demand"
	"weir/internal/text/spelling"
	"weir/internal/text/variables"
)

// isOwnConfig reports whether a variable with the prefix WEIR_ can set a key.
func isOwnConfig(key string) bool {
	s := Lookup(BrokerScope, key)
	return s != nil && s.Weir || strings.HasPrefix(key, registryPrefix) || isHTTPSConfig(key) || isRESTSecurity(key)
}

// checkStrays returns a warning for each variable that begins with WEIR_ and has no effect. One that
// would turn on a protection is an error, unless the right config does so too.
func (s *Static) checkStrays(sources []Source) (warnings []Warning, err error) {
	for _, source := range sources {
		for _, e := range source.strays {
			key, name := e.meant()
			advice := "unset it"
			if name != "" {
				advice = "use " + name
			}
			if isProtection(key, e.value) && !isProtection(key, s.Other(key)) {
				return warnings, errors.New("variable " + e.origin + " demands security, but would have no effect: " + advice)
			}
			warnings = append(warnings, Warning{Key: key, Text: "variable " + e.origin + " has no effect: " + advice})
		}
	}
	return warnings, nil
}

// meant returns the config that a stray variable was probably meant for, and the name of the right
// variable, which is "" if there is none.
func (e entry) meant() (key, name string) {
	for _, end := range []string{"file", ".path"} { // other usual ways to specify a file with a secret
		base, ok := strings.CutSuffix(e.key, end)
		if s := Lookup(BrokerScope, base); ok && s != nil && s.Weir && s.Type == Password {
			return base, e.origin[:len("WEIR_")+len(base)] + "_FILE"
		}
	}
	key, suffix := e.key, ""
	if base, isFile := strings.CutSuffix(key, ".file"); isFile && lookupBase(key) == nil {
		key, suffix = base, "_FILE"
	}
	if lookupBase(key) != nil || slices.Contains(authorizerKeys[:], key) || strings.HasPrefix(key, "rsm.config.") {
		return key, "KAFKA_" + strings.TrimPrefix(e.origin, "WEIR_")
	}
	near := cmp.Or(respelled(key), Nearest(BrokerScope, key))
	if port, rest, _ := strings.Cut(key, "."); isHTTPSConfig(port + "." + Nearest(BrokerScope, rest)) {
		near = port + "." + Nearest(BrokerScope, rest)
	}
	if other := variables.Similar(e.origin); other != "" || near == "" {
		return key, other
	}
	prefix := "KAFKA_"
	if isOwnConfig(near) {
		prefix = "WEIR_"
	}
	return near, prefix + strings.ToUpper(strings.ReplaceAll(near, ".", "_")) + suffix
}

// protections are the last words of the configs that turn on authentication, authorization or
// encryption. Those that only supply a password or a certificate demand nothing by themselves.
var protections = map[string]func(value string) bool{
	"cluster.key": isOn, "authorizer.class.name": isOn, "authorizer.class": isOn, "sasl.enabled.mechanisms": isOn,
	"ssl.client.auth": isOn, "ssl.client.authentication": isOn, "authentication.method": isOn, "authentication.enable": isOn,
	"authentication.listener.names": isOn, "jwks.endpoint.url": isOn, "oidc.issuer.url": isOn, "console.read.only": isOn,
	"expected.issuer": isOn, "expected.audience": isOn, "encryption.enabled": isOn, "allow.everyone.if.no.acl.found": demand.OneOf("false"),
	"listeners": isSecureProtocol, "security.protocol.map": isSecureProtocol, "inter.broker.protocol": isSecureProtocol,
}

var isOn = demand.Not(demand.OneOf("", "false", "none"))

func isSecureProtocol(value string) bool {
	return slices.ContainsFunc(SplitList(strings.ToUpper(value)), func(item string) bool {
		name, _, _ := strings.Cut(item, "://") // a host name can contain these letters too
		return strings.Contains(name, "SSL") || strings.Contains(name, "SASL") || name == "HTTPS"
	})
}

func isProtection(key, value string) bool {
	for end, turnsOn := range protections {
		if strings.HasSuffix("."+key, "."+end) && turnsOn(strings.TrimSpace(value)) {
			return true
		}
	}
	return value != "" && slices.ContainsFunc(demands, func(r demand.Rule) bool { return r.Key == key && r.Demands(value) })
}

// respelled returns the config of the registry or the REST proxy that turns on a protection and that key
// is a misspelling of, or "". Any name with their prefixes counts as a config, and they would ignore it.
func respelled(key string) string {
	if !strings.HasPrefix(key, registryPrefix) && !strings.HasPrefix(key, "rest.") || Lookup(BrokerScope, key) != nil {
		return ""
	}
	words, near := strings.Split(key, "."), ""
	for end := range protections {
		at := max(len(words)-strings.Count(end, ".")-1, 0)
		switch d := spelling.Distance(strings.Join(words[at:], "."), end, 3); {
		case d == 0:
			return ""
		case d < 3:
			near = max(near, strings.Join(words[:at], ".")+"."+end)
		}
	}
	return near
}
