//go:build weir_lean

package kerberos

import (
	"errors"

	"weir/security"
	"weir/security/sasl"
)

var errLeftOut = errors.New("the build tag weir_lean excludes the mechanism GSSAPI (Kerberos): build without " +
	"the tag, or use another mechanism")

// Server has the methods that other packages use. This build never has a value of the type.
type Server interface {
	Begin() sasl.Exchange
	ReadUser(message []byte) *sasl.Identity
}

// NewServer returns an error, because this build leaves out the library for Kerberos.
func NewServer(Config) (Server, error) { return nil, errLeftOut }

// NewClient returns an error, because this build leaves out the library for Kerberos.
func NewClient(Config) (security.Mechanism, error) { return nil, errLeftOut }
