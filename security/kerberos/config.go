//go:build !weir_lean

package kerberos

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/oiweiwei/gokrb5.fork/v9/config"

	"weir/security/jaas"
)

// option returns an option of the login module, or "".
func (c *Config) option(name string) string { return strings.TrimSpace(c.Module.Options[name]) }

// isOn reports whether an option is true.
func (c *Config) isOn(name string) bool { return strings.EqualFold(c.option(name), "true") }

// check returns an error for the login module of another mechanism.
func (c *Config) check() error {
	if c.Module.Name != jaas.Kerberos {
		return fmt.Errorf("the mechanism GSSAPI (Kerberos) needs the login module %s", jaas.Kerberos)
	}
	return nil
}

// readRealms reads krb5.conf.
func (c *Config) readRealms() (*config.Config, error) {
	path := os.Getenv("KRB5_CONFIG")
	if named, ok := c.Property("java.security.krb5.conf"); ok {
		path = named
	}
	if path == "" {
		path = "/etc/krb5.conf"
	}
	text, err := readRealmsFile(path)
	if err != nil {
		return nil, fmt.Errorf("cannot load the Kerberos configuration: %w", err)
	}
	realms, err := config.NewFromString(text)
	var ignored config.UnsupportedDirective
	if err != nil && !errors.As(err, &ignored) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return realms, nil
}

// splitPrincipal splits user@REALM. The realm is optional.
func splitPrincipal(text string, realms *config.Config) (user, realm string) {
	user, realm, ok := strings.Cut(text, "@")
	if !ok {
		realm = realms.LibDefaults.DefaultRealm
	}
	return user, realm
}

// keytabPath returns the path of the keytab in the option keyTab.
func (c *Config) keytabPath() string {
	if path := strings.TrimPrefix(c.option("keyTab"), "file:"); path != "" {
		return path
	}
	if path := strings.TrimPrefix(os.Getenv("KRB5_KTNAME"), "FILE:"); path != "" {
		return path
	}
	return "/etc/krb5.keytab"
}
