package security

import (
	"crypto/tls"
	"fmt"
	"strings"

	"weir/internal/text/lazyregexp"
)

// versions are the protocols and cipher suites that a connection may use.
type versions struct {
	min, max uint16
	suites   []uint16 // of TLS 1.2; nil for Go's defaults
}

// javaVersions maps Java's names of protocols to versions. Neither Java 17 nor Weir offers the
// protocols with version 0.
var javaVersions = map[string]uint16{
	"tlsv1.3": tls.VersionTLS13, "tlsv1.2": tls.VersionTLS12, "tlsv1.1": 0, "tlsv1": 0, "sslv3": 0,
	"sslv2hello": 0,
}

// suiteName matches the names of cipher suites.
var suiteName = lazyregexp.New(`^(TLS|SSL)_[A-Za-z0-9]+(_[A-Za-z0-9]+)*$`)

// readVersions reads the settings for protocols and cipher suites. The notes list the values that
// have no effect.
func readVersions(get Setting) (versions, []string, error) {
	v, notes, err := readProtocols(get)
	if err != nil {
		return v, nil, err
	}
	names := listSetting(get, "ssl.cipher.suites")
	if len(names) == 0 {
		return v, notes, nil
	}
	var missing, fixed []string
	modern := false
	for _, name := range names {
		suite := suiteByName(name)
		switch {
		case suite == nil && !suiteName().MatchString(name):
			return v, nil, fmt.Errorf("ssl.cipher.suites: %q is not the name of a cipher suite", name)
		case suite == nil:
			missing = append(missing, name)
		case suite.SupportedVersions[0] == tls.VersionTLS13:
			modern = true
			fixed = append(fixed, name)
		default:
			v.suites = append(v.suites, suite.ID)
		}
	}
	if len(missing) > 0 {
		notes = append(notes, "ssl.cipher.suites: not supported by Weir: "+
			strings.Join(missing, ", "))
	}
	if len(fixed) > 0 && len(fixed) < 3 {
		notes = append(notes, "ssl.cipher.suites: TLS 1.3 always offers all three of its suites, "+
			"not only "+strings.Join(fixed, ", "))
	}
	// Without a suite, a protocol cannot be used.
	if len(v.suites) == 0 {
		v.min = tls.VersionTLS13
	}
	if !modern {
		v.max = tls.VersionTLS12
	}
	if v.min > v.max {
		return v, nil, fmt.Errorf("ssl.cipher.suites=%s: ssl.enabled.protocols allows none of "+
			"these suites", strings.Join(names, ","))
	}
	return v, notes, nil
}

// readProtocols reads ssl.enabled.protocols. The notes list protocols that are not offered, because
// they are not safe.
func readProtocols(get Setting) (versions, []string, error) {
	if p, ok := get("ssl.protocol"); ok && !strings.EqualFold(p, "TLS") {
		if _, known := javaVersions[strings.ToLower(p)]; !known {
			return versions{}, nil, fmt.Errorf("ssl.protocol=%s is invalid: use TLSv1.3 or TLSv1.2", p)
		}
	}
	names := listSetting(get, "ssl.enabled.protocols")
	if len(names) == 0 {
		return versions{min: tls.VersionTLS12, max: tls.VersionTLS13}, nil, nil
	}
	var v versions
	var old []string
	for _, name := range names {
		id, known := javaVersions[strings.ToLower(name)]
		switch {
		case !known:
			return v, nil, fmt.Errorf("ssl.enabled.protocols: %q is invalid: use TLSv1.3 and "+
				"TLSv1.2", name)
		case id == 0:
			old = append(old, name)
			continue
		}
		if v.min == 0 || id < v.min {
			v.min = id
		}
		v.max = max(v.max, id)
	}
	if v.min == 0 {
		return v, nil, fmt.Errorf("ssl.enabled.protocols=%s: none of them is secure; use TLSv1.3 "+
			"and TLSv1.2", strings.Join(names, ","))
	}
	if len(old) > 0 {
		return v, []string{"ssl.enabled.protocols: these protocols are insecure and " +
			"not offered: " + strings.Join(old, ", ")}, nil
	}
	return v, nil, nil
}

// suiteByName returns the cipher suite of crypto/tls with this name, or nil. For some older suites,
// Java's name begins with SSL_ instead of TLS_.
func suiteByName(name string) *tls.CipherSuite {
	name = "TLS_" + strings.TrimPrefix(strings.TrimPrefix(name, "SSL_"), "TLS_")
	for _, all := range [][]*tls.CipherSuite{tls.CipherSuites(), tls.InsecureCipherSuites()} {
		for _, s := range all {
			if s.Name == name {
				return s
			}
		}
	}
	return nil
}

// listSetting splits a setting of type list.
func listSetting(get Setting, name string) []string {
	v, _ := get(name)
	var out []string
	for _, s := range strings.Split(v, ",") {
		if s = strings.TrimSpace(s); s != "" {
			out = append(out, s)
		}
	}
	return out
}
