package api

import (
	"fmt"
	"net/netip"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// ACLs is an Authorizer that uses the access control entries in the metadata, like Kafka's
// StandardAuthorizer.
type ACLs struct {
	Rules *acl.Rules
	Image func() *controller.Image
}

// NewAuthorizer returns the authorizer for authorizer.class.name. An unknown class is an error,
// because the broker would otherwise allow everything. The warning is for the log, and may be "".
func NewAuthorizer(
	s *config.Static, image func() *controller.Image,
) (a Authorizer, warning string, err error) {
	const (
		standard = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
		old      = "kafka.security.authorizer.AclAuthorizer"
		oldest   = "kafka.security.auth.SimpleAclAuthorizer" // up to Kafka 2.3
	)
	class := strings.TrimSpace(s.String("authorizer.class.name"))
	switch class {
	case "":
		return AllowAll{}, "", nil
	case old, oldest:
		warning = "authorizer.class.name=" + class +
			" requires ZooKeeper and was removed in Kafka 4: " + standard + " is used instead"
	case standard:
	default:
		return nil, "", fmt.Errorf("authorizer.class.name=%s: only %s is supported", class, standard)
	}
	rules, err := acl.NewRules(s.Other("super.users"), s.Other("allow.everyone.if.no.acl.found"))
	if err != nil {
		return nil, "", err
	}
	return &ACLs{rules, image}, warning, nil
}

// clientOf returns the client of a session in the form that ACLs use. An invalid address matches no
// ACL that names a host.
func clientOf(s *Session) acl.Client {
	host, _ := netip.ParseAddr(s.RemoteHost)
	return acl.Client{Principal: s.Principal, Host: host}
}

// Authorize implements Authorizer.
func (a *ACLs) Authorize(s *Session, op acl.Operation, r acl.Resource, name string) bool {
	return s.isControl || a.Rules.Allows(a.Image().ACLIndex(), clientOf(s), acl.Operation(op), acl.Resource(r), name)
}

// AuthorizeSome implements Authorizer.
func (a *ACLs) AuthorizeSome(s *Session, op acl.Operation, r acl.Resource) bool {
	return s.isControl || a.Rules.AllowsSome(a.Image().ACLIndex(), clientOf(s), acl.Operation(op), acl.Resource(r))
}

// noAuthorizer is the error for requests about ACLs if the broker has no authorizer.
const noAuthorizer = "No Authorizer is configured."

// unknownACL is the error for a request in which a type, an operation or a permission is 0. Kafka
// cannot parse it, and closes the connection.
func unknownACL(q kmsg.Request) error {
	return fmt.Errorf("%w: %s with a type, operation or permission of 0", protocol.ErrMalformed,
		kmsg.NameForKey(q.Key()))
}

// aclProblem returns the error with which a request about ACLs fails as a whole.
func (s *Server) aclProblem(who *Session, op acl.Operation) (protocol.Code, string) {
	if !s.mayCluster(who, op) {
		return protocol.ClusterAuthorizationFailed, protocol.ClusterAuthorizationFailed.Message()
	}
	if _, none := s.Authorizer.(AllowAll); none {
		return protocol.SecurityDisabled, noAuthorizer
	}
	return protocol.None, ""
}
