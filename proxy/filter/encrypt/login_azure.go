package encrypt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"weir/internal/text/weburl"
)

// azureMachine is where the machines of Azure get the tokens of their managed identity.
const azureMachine = "http://169.254.169.254"

// configureLogin sets up s.login for the vault at a host. Without a secret, the proxy uses the
// workload identity of its pod, or else the managed identity of its machine. Settings that are
// missing come from the variables of Azure's own tools, such as AZURE_TENANT_ID.
func (c AzureConfig) configureLogin(s *service, vault string) error {
	if c.ClientSecret != "" && c.ClientSecretFile != "" {
		return errors.New("set either client-secret or client-secret-file")
	}
	if c.ClientSecretFile == "" {
		c.ClientSecret = cmp.Or(c.ClientSecret, os.Getenv("AZURE_CLIENT_SECRET"))
	}
	c.Tenant = cmp.Or(c.Tenant, os.Getenv("AZURE_TENANT_ID"))
	c.ClientID = cmp.Or(c.ClientID, os.Getenv("AZURE_CLIENT_ID"))
	c.Authority = cmp.Or(c.Authority, os.Getenv("AZURE_AUTHORITY_HOST"), "https://login.microsoftonline.com")
	assertion := os.Getenv("AZURE_FEDERATED_TOKEN_FILE")
	resource := azureResource(vault)
	hasSecret := c.ClientSecret != "" || c.ClientSecretFile != ""
	if !hasSecret {
		s.warnings = unsupportedAzureSettings(assertion == "")
	}
	l := &s.login
	l.id = fmt.Sprintf("%q %q", c, assertion)
	if !hasSecret && assertion == "" {
		l.obtain = func(ctx context.Context, _ string) (*token, error) {
			q, err := newIdentityRequest(ctx, resource, c.ClientID)
			if err != nil {
				return nil, err
			}
			return requestToken(s.local, q)
		}
		return nil
	}
	if c.Tenant == "" || c.ClientID == "" {
		return errors.New("set tenant and client-id, or AZURE_TENANT_ID and AZURE_CLIENT_ID")
	}
	if _, err := weburl.Parse(c.Authority); err != nil {
		return fmt.Errorf("invalid authority: %w", err)
	}
	l.secretFile = c.ClientSecretFile
	if !hasSecret {
		l.secretFile = assertion // Kubernetes renews it
	}
	l.obtain = func(ctx context.Context, secret string) (*token, error) {
		form := url.Values{
			"grant_type": {"client_credentials"}, "client_id": {c.ClientID}, "scope": {resource + "/.default"},
		}
		if hasSecret {
			form.Set("client_secret", cmp.Or(c.ClientSecret, secret))
		} else {
			form.Set("client_assertion_type", "urn:ietf:params:oauth:client-assertion-type:jwt-bearer")
			form.Set("client_assertion", secret)
		}
		to := strings.TrimRight(c.Authority, "/") + "/" + url.PathEscape(c.Tenant) + "/oauth2/v2.0/token"
		q, err := newForm(ctx, to, form)
		if err != nil {
			return nil, err
		}
		return requestToken(s.client, q)
	}
	return nil
}

// unsupportedAzureSettings returns a warning for each variable with which Azure's SDKs would
// authenticate in another way than the proxy, which has no client secret.
func unsupportedAzureSettings(usesManagedIdentity bool) (warnings []string) {
	check := func(name, purpose string) {
		if os.Getenv(name) != "" {
			warnings = append(warnings, fmt.Sprintf("azure: %s (%s) is not supported and is ignored: "+
				"unset it, or set client-secret-file", name, purpose))
		}
	}
	check("AZURE_CLIENT_CERTIFICATE_PATH", "authentication with a certificate")
	check("AZURE_USERNAME", "authentication as a user")
	switch {
	case !usesManagedIdentity:
	case os.Getenv("IDENTITY_ENDPOINT") == "":
		check("MSI_ENDPOINT", "Cloud Shell or Azure Machine Learning")
	case os.Getenv("IDENTITY_HEADER") == "":
		check("IDENTITY_ENDPOINT", "Azure Arc, without IDENTITY_HEADER")
	default:
		check("IDENTITY_SERVER_THUMBPRINT", "Service Fabric")
	}
	return warnings
}

// azureResource returns what tokens for a vault are for: https://vault.azure.net, for example.
// Other clouds, and hardware modules, have other names.
func azureResource(vault string) string {
	_, domain, _ := strings.Cut(vault, ".")
	if strings.HasPrefix(domain, "vault.") || strings.HasPrefix(domain, "managedhsm.") {
		return "https://" + domain
	}
	return "https://vault.azure.net"
}

// newIdentityRequest returns the request for a token of a managed identity. Containers and
// functions find the address in IDENTITY_ENDPOINT, and all other machines have the same one.
func newIdentityRequest(ctx context.Context, resource, clientID string) (*http.Request, error) {
	query := url.Values{"resource": {resource}}
	if clientID != "" {
		query.Set("client_id", clientID)
	}
	to := os.Getenv("IDENTITY_ENDPOINT")
	header, value := "X-IDENTITY-HEADER", os.Getenv("IDENTITY_HEADER")
	if to == "" || value == "" {
		to = cmp.Or(os.Getenv("AZURE_POD_IDENTITY_AUTHORITY_HOST"), azureMachine)
		to = strings.TrimRight(to, "/") + "/metadata/identity/oauth2/token"
		header, value = "Metadata", "true"
		query.Set("api-version", "2018-02-01")
	} else {
		query.Set("api-version", "2019-08-01")
	}
	q, err := http.NewRequestWithContext(ctx, http.MethodGet, to+"?"+query.Encode(), nil)
	if err != nil {
		return nil, errors.New("the address of the managed identity is invalid")
	}
	q.Header.Set(header, value)
	return q, nil
}
