package kerberos

import (
	"weir/security"
	"weir/security/jaas"
)

// Mechanism is the name of the mechanism.
const Mechanism = "GSSAPI"

// Config has what both sides of a login need.
type Config struct {
	Get    security.Setting
	Module jaas.Module // a Krb5LoginModule
	// Property looks up a system property of Java, for java.security.krb5.conf.
	Property security.Setting
}
