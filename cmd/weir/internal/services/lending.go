package services

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"weir/client"
	"weir/schema/remote"
	"weir/security/web"
)

// A client file is a person's, who may not expect that a service acts with it for all its callers. Confluent's
// client.* configs are written for that purpose, and need no consent.

// checkLending returns an error if a service without authentication has an address that other machines can reach.
// clientAuth is the ssl.client.auth of its HTTPS addresses.
func checkLending(file string, port web.Config, clientAuth string) error {
	open := port.Addresses
	if !strings.EqualFold(clientAuth, "required") {
		open = slices.Concat(open, port.SecuredAddresses)
	}
	for _, address := range open {
		if host, _, _ := net.SplitHostPort(address); !web.IsLoopback(host) {
			return fmt.Errorf("everybody who can reach %s would act with the credentials in %s: remove them, so that callers "+
				"authenticate with their own, or listen on loopback, or confirm this with --share-credentials", address, file)
		}
	}
	return nil
}

// hasIdentity reports whether a Kafka client authenticates.
func hasIdentity(p client.Properties) bool {
	return usesSASL(p) || strings.EqualFold(p["security.protocol"], "SSL") && hasKey(p, "")
}

func usesSASL(p client.Properties) bool {
	return strings.HasPrefix(strings.ToUpper(p["security.protocol"]), "SASL")
}

func hasKey(p client.Properties, prefix string) bool {
	return p[prefix+"ssl.keystore.location"]+p[prefix+"ssl.keystore.key"] != ""
}

// hasRegistryIdentity reports whether a client authenticates to the schema registry.
func hasRegistryIdentity(p client.Properties) bool {
	urls := p["schema.registry.url"]
	transport, _ := remote.NewTransport(p, registryPrefix) // the console reports the error, and then uses none
	return urls != "" && (strings.Contains(urls, "@") || p[registryUser] != "" || hasKey(p, registryPrefix) || remote.SendsToken(transport))
}
