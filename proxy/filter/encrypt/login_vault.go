package encrypt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// VaultKubernetes logs in to Vault with the service account of a pod.
type VaultKubernetes struct {
	Role      string `yaml:"role"`
	Mount     string `yaml:"mount"`      // the path of the auth method; default: kubernetes
	TokenFile string `yaml:"token-file"` // default: that of the pod
}

// podToken is where Kubernetes puts the token of a pod's service account, and renews it.
const podToken = "/var/run/secrets/kubernetes.io/serviceaccount/token"

// VaultAppRole logs in to Vault with the ids of an AppRole.
type VaultAppRole struct {
	RoleID       string `yaml:"role-id"`
	SecretIDFile string `yaml:"secret-id-file"` // read for each login; a role may need none
	Mount        string `yaml:"mount"`          // the path of the auth method; default: approle
}

// rejectedSecretPause is the time before a secret id that Vault has rejected is sent again. By
// default, Vault locks an AppRole for all its users after five failures, and forgets failures only
// after 15 minutes without one.
const rejectedSecretPause = time.Hour

// configureLogin sets up s.login.
func (s *vaultSource) configureLogin() error {
	c, l := &s.config, &s.login
	configured := 0
	for _, isSet := range []bool{c.Token != "", c.TokenFile != "", c.Kubernetes != nil, c.AppRole != nil} {
		if isSet {
			configured++
		}
	}
	if configured != 1 {
		return errors.New("vault: set one of token, token-file, kubernetes and approle")
	}
	l.id = fmt.Sprintf("%q %q", c.Kubernetes, c.AppRole)
	switch {
	case c.Kubernetes != nil && c.Kubernetes.Role == "":
		return errors.New("vault: kubernetes needs a role")
	case c.Kubernetes != nil:
		l.secretFile = cmp.Or(c.Kubernetes.TokenFile, podToken)
		l.obtain = func(ctx context.Context, secret string) (*token, error) {
			body := map[string]string{"role": c.Kubernetes.Role, "jwt": secret}
			return s.logIn(ctx, cmp.Or(c.Kubernetes.Mount, "kubernetes"), body)
		}
	case c.AppRole != nil && c.AppRole.RoleID == "":
		return errors.New("vault: approle needs a role-id")
	case c.AppRole != nil:
		l.secretFile = c.AppRole.SecretIDFile
		l.obtain = func(ctx context.Context, secret string) (*token, error) {
			body := map[string]string{"role_id": c.AppRole.RoleID}
			if c.AppRole.SecretIDFile != "" {
				body["secret_id"] = secret
			}
			return s.logIn(ctx, cmp.Or(c.AppRole.Mount, "approle"), body)
		}
	default:
		l.isStatic, l.secretFile = true, c.TokenFile
		l.obtain = func(_ context.Context, secret string) (*token, error) {
			return &token{text: cmp.Or(c.Token, secret)}, nil
		}
	}
	return nil
}

// logIn gets a token from the auth method at a mount.
func (s *vaultSource) logIn(ctx context.Context, mount string, body map[string]string) (*token, error) {
	path := "auth/" + strings.Trim(mount, "/") + "/login"
	q, err := s.newRequest(ctx, path, "", body)
	if err != nil {
		return nil, err
	}
	r, err := exchangeJSON(s.client, q)
	if err != nil {
		return nil, fmt.Errorf("cannot get a token: %w", err)
	}
	var a struct {
		Auth struct {
			Token string `json:"client_token"`
			Lasts int64  `json:"lease_duration"` // seconds
		} `json:"auth"`
	}
	_ = json.Unmarshal(r.body, &a) // then there is no token
	if r.status == http.StatusOK && a.Auth.Token != "" {
		return &token{text: a.Auth.Token, lifetime: time.Duration(a.Auth.Lasts) * time.Second}, nil
	}
	why := vaultErrors(r.body)
	if secret := body["secret_id"]; secret != "" {
		why = strings.ReplaceAll(why, secret, "…") // Vault quotes it in some errors
	}
	failed := r.noToken(path, why)
	// These errors are corrected in Vault, and do not count as failed logins.
	isOfSetup := strings.Contains(why, "CIDR restrictions") || why == "missing client token"
	if s.config.AppRole != nil && r.status == http.StatusBadRequest && why != "" && !isOfSetup {
		return nil, &retryLater{
			fmt.Errorf("%w; write a valid secret id to secret-id-file: this one is sent again only "+
				"after an hour, so that Vault does not lock the AppRole", failed.error), rejectedSecretPause,
		}
	}
	return nil, failed
}
