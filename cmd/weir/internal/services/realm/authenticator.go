package realm

import (
	"context"

	"weir/security"
	"weir/security/web"
)

// Authenticator authenticates the callers of a standalone service that has its own Kafka user.
type Authenticator struct {
	Passwords *Realm                    // nil if callers need no password
	Names     *security.PrincipalMapper // for certificates, which the port has verified
}

// Methods implements web.Authenticator.
func (a Authenticator) Methods() web.Methods {
	return web.Methods{Password: a.Passwords != nil, Anonymous: a.Passwords == nil}
}

// Authenticate implements web.Authenticator.
func (a Authenticator) Authenticate(_ context.Context, c web.Credentials) (*web.Caller, error) {
	who := &web.Caller{Principal: web.Anonymous, Address: c.Address}
	switch {
	case a.Passwords != nil && !c.HasPassword() && c.Token == "":
		return nil, a.Methods().Reject("")
	case a.Passwords != nil:
		who.Principal = "User:" + c.User
		who.IsStale = func() bool { return !a.Passwords.Allows(c.User, c.Password) }
		if who.IsStale() {
			return nil, a.Methods().Reject("invalid username, password or role")
		}
	case c.Verified:
		name, err := security.DistinguishedName(c.Certificates[0].RawSubject)
		if err == nil {
			name, err = a.Names.Name(name)
		}
		if err != nil {
			return nil, web.Methods{Certificate: true}.Reject(err.Error())
		}
		who.Principal = "User:" + name
	}
	who.User, who.ID = who.Principal, who.Principal
	return who, nil
}
