package services

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"

	"weir/internal/report/audit"
	"weir/security/web"
	"weir/services/console"
)

// ConfigureConsole applies --config, --listen and --share-credentials of weir console to its clusters and its server.
func ConfigureConsole(file, listen string, sharesCredentials bool, all []console.Config, server *web.Config) error {
	site, err := readConsoleFile(file, listen, server)
	if err != nil {
		return err
	}
	if site.oidc != nil && !slices.ContainsFunc(all, func(c console.Config) bool { return c.NeedsLogin() }) {
		return fmt.Errorf("%s: console.oidc.issuer.url requires a login, but the console would admit everybody: use "+
			"a --command-config with SASL and without credentials, or remove console.oidc.*", file)
	}
	for i, c := range all {
		lends := !c.NeedsLogin() && (hasIdentity(c.Client) || hasRegistryIdentity(c.Client))
		if lends && !sharesCredentials {
			source := "--command-config or the registry's URL"
			if c.Cluster != "" {
				source = "the command-config of cluster " + c.Cluster
			}
			if err := checkLending(source, *server, site.clientAuth); err != nil {
				return err
			}
		}
		all[i].URL, all[i].OIDC, all[i].SchemaFiles = site.url, site.oidc, site.files
	}
	return nil
}

// pages is a console for one cluster or for several.
type pages interface {
	http.Handler
	Close()
}

// openConsole returns the pages, and what they show.
func openConsole(all []console.Config) (p pages, shown string, err error) {
	if all[0].Cluster == "" {
		p, err = console.New(all[0])
		return p, all[0].Client["bootstrap.servers"], err
	}
	p, err = console.NewClusters(all)
	var names []string
	for i := range all {
		names = append(names, all[i].Cluster)
	}
	return p, strings.Join(names, ", "), err
}

// RunConsole serves the pages until ctx ends.
func RunConsole(ctx context.Context, out io.Writer, all []console.Config, pageConfig web.Config) error {
	address := slices.Concat(pageConfig.Addresses, pageConfig.SecuredAddresses)[0]
	host, _, _ := net.SplitHostPort(address)
	for i := range all {
		all[i].Log = pageConfig.Log
		if all[i].Cluster != "" {
			all[i].Log = pageConfig.Log.With("cluster", all[i].Cluster)
		}
		all[i].Audit = audit.New(all[i].Log)
		defer all[i].Audit.Close()
		warnIfWeaker(all[i], pageConfig.TLS == nil && !web.IsLoopback(host))
	}
	pages, shown, err := openConsole(all)
	if err != nil {
		return err
	}
	defer pages.Close()
	server, err := web.Start(pageConfig, []web.Page{{Pattern: "/", Handler: pages}})
	if err != nil {
		return err
	}
	defer server.Close()
	if !web.IsLoopback(host) && slices.ContainsFunc(all, func(c console.Config) bool { return !c.NeedsLogin() }) {
		pageConfig.Log.Warn("every machine that can reach this address can use the console", "address", address)
	}
	for _, url := range server.URLs() {
		fmt.Fprintf(out, "console: %s shows %s\n", url, shown)
	}
	<-ctx.Done()
	return nil
}
