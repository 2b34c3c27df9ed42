package file

import (
	"errors"
	"fmt"
	"strings"

	"weir/internal/text/weburl"
	"weir/schema/remote"
	"weir/security"
)

// registryKeys say how a filter reaches its schema registry.
type registryKeys struct {
	URLs []string     `yaml:"registry"`
	TLS  *upstreamTLS `yaml:"registry-tls" security:"true"`

	User         string `yaml:"user"`
	Password     string `yaml:"password" secret:"true"`
	PasswordFile string `yaml:"password-file"`
	PasswordEnv  string `yaml:"password-env"`

	Token     string `yaml:"token"`
	TokenFile string `yaml:"token-file"`
	TokenEnv  string `yaml:"token-env"`
}

// loadRegistry returns the configuration of a filter's registry client.
func (f *File) loadRegistry(k registryKeys, filter string) (remote.Config, error) {
	c := remote.Config{URLs: k.URLs, Log: f.log.With("filter", filter)}
	var err error
	if k.PasswordFile != "" || k.PasswordEnv != "" { // a variable in password is only a warning
		if k.Password, err = f.readPassword("password", k.Password, k.PasswordFile, k.PasswordEnv); err != nil {
			return c, err
		}
	}
	if k.User != "" {
		c.User = k.User + ":" + k.Password
	}
	token, err := f.readPassword("token", k.Token, k.TokenFile, k.TokenEnv)
	switch {
	case err != nil:
		return c, err
	case token == "" && k.TokenFile != "":
		return c, fmt.Errorf("token-file: %s is empty", fullPath(k.TokenFile))
	case token != "" && k.User != "":
		return c, errors.New("the registry takes either a user or a token: remove one")
	}
	var certificates *security.TLS
	if k.TLS != nil {
		for _, u := range k.URLs {
			if !strings.HasPrefix(strings.ToLower(u), "https://") {
				return c, fmt.Errorf("registry-tls has no effect on %s: use an https:// URL", weburl.Redact(u))
			}
		}
		if certificates, err = f.openTLS(k.TLS.certificates, security.TLSFiles{ServerName: k.TLS.ServerName}); err != nil {
			return c, fmt.Errorf("registry-tls: %w", err)
		}
	}
	c.Transport = remote.NewTransportWith(certificates, token)
	return c, nil
}
