package services

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"weir/client"
	"weir/config"
	"weir/schema/records"
	"weir/security"
	"weir/security/web"
	"weir/services/console"
	"weir/services/console/openid"
)

// consoleSite has the configs that a broker's console and weir console share.
type consoleSite struct {
	url   string
	oidc  *openid.Provider
	files map[string]*records.File

	clientAuth string // http.ssl.client.auth of weir console
}

// readConsoleSite reads those configs, and lets the server accept the URL's host.
func readConsoleSite(get security.Setting, server *web.Config) (site consoleSite, err error) {
	site.url, _ = get("console.url")
	public, err := console.ParseURL(site.url)
	if err != nil {
		return site, fmt.Errorf("console.url: %w", err)
	}
	if site.oidc, err = openid.New(get); err != nil {
		return site, err
	}
	if site.files, err = readSchemaFiles(get); err != nil {
		return site, fmt.Errorf("console.schema.files: %w", err)
	}
	if public.Host != "" {
		server.Hosts = append(server.Hosts, public.Hostname())
	} else if site.oidc != nil {
		return site, errors.New("OpenID Connect needs the address to which users return: set console.url to a URL " +
			"such as https://example.com/kafka")
	}
	issuer, _ := get("console.oidc.issuer.url")
	if u, err := url.Parse(issuer); err == nil && u.Scheme == "http" && !web.IsLoopback(u.Hostname()) {
		server.Log.Warn("the OpenID Connect provider does not use TLS, so tokens can be read on the network",
			"console.oidc.issuer.url", issuer)
	}
	return site, nil
}

// readSchemaFiles loads the files of console.schema.files, by subject.
func readSchemaFiles(get security.Setting) (_ map[string]*records.File, err error) {
	list, _ := get("console.schema.files")
	dirs, _ := get("console.schema.import.dirs")
	files := map[string]*records.File{}
	for _, entry := range config.SplitList(list) {
		subject, file, _ := strings.Cut(entry, "=")
		subject, file = strings.TrimSpace(subject), strings.TrimSpace(file)
		if file == "" || !strings.HasSuffix(subject, "-value") && !strings.HasSuffix(subject, "-key") {
			return nil, fmt.Errorf("%q is invalid: use TOPIC-value=FILE or TOPIC-key=FILE", entry)
		}
		if files[subject] != nil {
			return nil, fmt.Errorf("%s has two files: remove one", subject)
		}
		file, message, hasMessage := strings.Cut(file, ".proto#")
		if hasMessage {
			file += ".proto"
		}
		if files[subject], err = records.LoadFile(file, message, config.SplitList(dirs)); err != nil {
			return nil, fmt.Errorf("%s: %w", subject, err)
		}
	}
	return files, nil
}

// readConsoleFile reads the file of weir console --config, if there is one, and configures the server
// for the address of --listen.
func readConsoleFile(file, listen string, server *web.Config) (site consoleSite, err error) {
	settings := client.Properties{}
	if file != "" {
		if settings, err = client.Load(file); err != nil {
			return site, err
		}
	}
	scheme, address, hasScheme := strings.Cut(listen, "://")
	if !hasScheme {
		scheme, address = "http", listen
	}
	isSecured := strings.EqualFold(scheme, "https")
	if !isSecured && !strings.EqualFold(scheme, "http") {
		return site, fmt.Errorf("--listen %s is invalid: use host:port or https://host:port", listen)
	}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if err := checkConsoleConfig(name, isSecured); err != nil {
			return site, fmt.Errorf("%s: %w", file, err)
		}
	}
	get := func(name string) (string, bool) {
		value, ok := settings[name]
		return strings.TrimSpace(value), ok
	}
	if server.Proxies, err = web.ParseProxies(config.SplitList(settings["http.trusted.proxies"])); err != nil {
		return site, fmt.Errorf("%s: http.trusted.proxies: %w", file, err)
	}
	if !isSecured {
		server.Addresses = []string{address}
		return readConsoleSite(get, server)
	}
	server.SecuredAddresses = []string{address}
	ssl, err := web.OpenSSL(server.Name, func(name string) (string, bool) { return get("http." + name) }, server.Log)
	if err == nil {
		server.TLS, err = ssl.Server()
	}
	if err != nil {
		return site, fmt.Errorf("cannot serve HTTPS with the configs http.ssl.* of --config: %w", err)
	}
	site, err = readConsoleSite(get, server)
	site.clientAuth, _ = get("http.ssl.client.auth")
	return site, err
}

// checkConsoleConfig rejects a config that would have no effect, so that a typo leaves nothing open.
func checkConsoleConfig(name string, isSecured bool) error {
	switch isTLS := strings.HasPrefix(name, "http.ssl."); {
	case isTLS && !isSecured:
		return fmt.Errorf("%s has no effect without HTTPS: use --listen https://host:port", name)
	case isTLS && config.Lookup(config.BrokerScope, strings.TrimPrefix(name, "http.")) != nil,
		strings.HasPrefix(name, "console.oidc.") && config.Lookup(config.BrokerScope, name) != nil,
		name == "console.schema.files", name == "console.schema.import.dirs",
		name == "console.url", name == "http.trusted.proxies":
		return nil
	}
	return fmt.Errorf("unknown config %s: this file takes a broker's console.url, console.oidc.*, console.schema.*, "+
		"http.ssl.* and http.trusted.proxies", name)
}

// warnIfWeaker logs in which ways a standalone console is less protected than its cluster.
func warnIfWeaker(c console.Config, isClearText bool) {
	switch {
	case !c.NeedsLogin() && hasIdentity(c.Client):
		c.Log.Warn("everybody who can open the console acts with its credentials: to make users log in, use SASL " +
			"without sasl.jaas.config or sasl.username")
	case strings.EqualFold(c.Client["security.protocol"], "SASL_SSL") && hasKey(c.Client, ""):
		c.Log.Warn("the console presents its own certificate to the brokers for all users")
	}
	if c.NeedsLogin() && isClearText {
		c.Log.Warn("the console does not use TLS, so its users' passwords and tokens can be read on the network: use " +
			"--listen https://host:port")
	}
}
