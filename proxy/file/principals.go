package file

import (
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/proxy"
	"weir/security"
	"weir/security/connect"
	"weir/security/jaas"
	"weir/security/kerberos"
	"weir/security/oauth"
)

// loadPrincipals reads the settings by which brokers name their users, and lets the proxy use the
// same names.
func (f *File) loadPrincipals(d *decoder, c *cluster, v *proxy.Cluster, n *yaml.Node) {
	names := oauth.Names{Groups: c.GroupsClaim}
	if c.PrincipalsFile != "" {
		if err := f.readPrincipals(c.PrincipalsFile, v, &names); err != nil {
			d.addProblem(lineOf(n, "principals-file"), "principals-file: %v", err)
		}
	}
	v.PassingLogins.Token = names.Read
	v.TokensMechanism = f.loadOwnSASL(d, c.TokensSASL, n)
	if login, ok := v.TokensMechanism.(*security.Credentials); ok {
		if err := login.Check(); err != nil {
			d.addProblem(lineOf(n, "tokens-sasl"), "tokens-sasl: %v", err)
		}
	}
}

// namingSettings are the settings of a broker or a listener that name users.
var namingSettings = []string{
	"ssl.principal.mapping.rules", "sasl.oauthbearer.sub.claim.name", "sasl.kerberos.principal.to.local.rules",
}

// describeNaming returns the proxy.Cluster.Naming of a cluster whose files were read. It leaves out
// credentials, so that their renewal keeps connections.
func (f *File) describeNaming(c *cluster) string {
	all := []string{c.GroupsClaim}
	files := []string{c.PrincipalsFile}
	if c.SASL != nil {
		files = append(files, c.SASL.SettingsFile)
		if l := c.SASL.LDAP; l != nil {
			all = append(all, l.UserDN, l.Filter, l.GroupAttribute)
		}
	}
	for _, name := range files {
		for _, setting := range namingSettings {
			if value, ok := f.settings[name][setting]; ok {
				all = append(all, setting, value)
			}
		}
	}
	return fmt.Sprintf("%q", all)
}

// readPrincipals reads a file with settings of a broker. Those that do not name users are ignored.
func (f *File) readPrincipals(name string, v *proxy.Cluster, names *oauth.Names) error {
	get, err := f.readSettings(name)
	if err != nil {
		return err
	}
	if rules, ok := get("ssl.principal.mapping.rules"); ok {
		if v.CertificateNames, err = security.NewPrincipalMapper(rules); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	if claim, ok := get("sasl.oauthbearer.sub.claim.name"); ok {
		names.User = strings.TrimSpace(claim)
	}
	text, ok := get("sasl.jaas.config")
	if !ok {
		return nil
	}
	module, err := jaas.ParseSetting(text)
	if err != nil {
		return fmt.Errorf("%s: sasl.jaas.config: %w", name, err)
	}
	if claim := module.Options["unsecuredValidatorPrincipalClaimName"]; claim != "" {
		names.User = claim
	}
	if !strings.HasSuffix(module.Name, "Krb5LoginModule") {
		return nil
	}
	server, err := kerberos.NewServer(kerberos.Config{Get: get, Module: module, Property: connect.SystemProperty})
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	v.PassingLogins.Ticket = server.ReadUser
	return nil
}
