package proxy

import (
	"errors"
	"net"

	"weir/internal/net/socket"
	"weir/internal/report/audit"
	"weir/protocol"
	"weir/proxy/filter"
	"weir/security"
)

// auditFailure logs that the client failed to authenticate with the proxy.
func (c *conn) auditFailure(err error) {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Addr != nil && !errors.Is(err, errLogin) {
		err = socket.Cause(err) // without the client's port, which differs each time
	}
	if errors.As(err, new(*security.RevocationError)) { // logFailure has the details
		err = errors.New("the client certificate failed the revocation check")
	}
	c.proxy.audit.AuthenticationFailed(audit.Event{
		Principal: c.login.claimed, Address: c.client.Remote, Listener: c.cluster.name, Reason: err.Error(),
		Service: "proxy",
	})
}

// auditDenial logs that a filter denied a request, or some of its topics.
func (c *conn) auditDenial(x *filter.Exchange) {
	api, _ := protocol.Lookup(x.Key)
	e := audit.Event{
		Principal: x.Client.Principal, Address: x.Client.Remote,
		Listener: x.Cluster, Operation: api.Name, Reason: x.Code.String(),
		Service: "proxy", Request: api.Name,
	}
	if x.DeniedTopic != "" {
		e.Resource = audit.Resource("Topic", x.DeniedTopic)
	}
	c.proxy.audit.Denied(e)
}
