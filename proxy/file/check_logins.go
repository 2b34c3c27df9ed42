package file

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"weir/proxy"
	"weir/security/connect"
)

// loginLimit is how long CheckLogins waits for each broker.
const loginLimit = 10 * time.Second

// CheckLogins connects to the bootstrap servers of each cluster, its standby and its routes, as the proxy
// would. The error has a line for each of these whose credentials or certificate a broker rejects, or whose
// brokers the proxy does not trust.
// Brokers that cannot be reached are no error, because the check may run on another machine.
func (s Source) CheckLogins(ctx context.Context) error {
	f, err := s.readForCheck()
	if err != nil {
		return err
	}
	defer f.Close()
	var all []proxy.Cluster
	for _, v := range f.Clusters {
		all = append(all, v)
		if v.Standby != nil {
			all = append(all, v.Switched())
		}
		for _, r := range v.Routes {
			all = append(all, proxy.Cluster{
				Name: v.Name, Upstream: r.Upstream, UpstreamTLS: r.UpstreamTLS, UpstreamSASL: r.UpstreamSASL,
				UpstreamMechanism: r.UpstreamMechanism, Via: r.Via, BrokerAddresses: r.BrokerAddresses,
			})
		}
	}
	problems := make([]Problem, len(all))
	var running sync.WaitGroup
	for i, v := range all {
		running.Go(func() {
			if err := findRejection(ctx, v); err != nil {
				problems[i] = Problem{f.lines[v.Name], err.Error()}
			}
		})
	}
	running.Wait()
	return joinProblems(s.Name, slices.DeleteFunc(problems, func(p Problem) bool { return p.Text == "" }))
}

// findRejection returns why the first bootstrap server that rejects the proxy does so, or nil.
func findRejection(ctx context.Context, v proxy.Cluster) error {
	if v.UpstreamSASL == nil && v.UpstreamMechanism == nil && v.UpstreamTLS == nil {
		return nil
	}
	dial, err := proxy.Dialer(v)
	if err != nil {
		return err
	}
	for _, addr := range v.Upstream {
		err := greet(ctx, dial, addr)
		alert, isNetwork := errors.AsType[*net.OpError](err)
		switch {
		case errors.As(err, new(*connect.UnpreparedError)): // the error is not the broker's
		case errors.As(err, new(*connect.RefusedError)):
			return fmt.Errorf("%w: correct the proxy's credentials for this cluster", err)
		case errors.As(err, new(*connect.MechanismError)):
			return fmt.Errorf("%w: correct the proxy's SASL mechanism or the broker's port", err)
		case isNetwork && alert.Op == "remote error":
			return fmt.Errorf("%s rejects the TLS handshake (%w): check the proxy's client certificate", addr, alert.Err)
		case isUntrusted(err):
			return fmt.Errorf("%w: check the broker's name and certificate, and the CA in upstream-tls or "+
				"ssl.truststore.location", err)
		}
	}
	return nil
}

// isUntrusted reports whether the proxy has rejected a broker's certificate.
func isUntrusted(err error) bool {
	return errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.UnknownAuthorityError)) ||
		errors.As(err, new(x509.HostnameError)) || errors.As(err, new(x509.CertificateInvalidError))
}

// greet connects and sends ApiVersions, because with TLS 1.3 only the first read fails if a broker
// rejects a certificate.
func greet(ctx context.Context, dial connect.Dial, addr string) error {
	ctx, cancel := context.WithTimeout(ctx, loginLimit)
	defer cancel()
	nc, err := dial(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	_, err = connect.AskVersion(connect.Requests(nc, "weir-proxy"))
	if failed, ok := errors.AsType[*net.OpError](err); ok && failed.Op == "write" {
		_, err = nc.Read(make([]byte, 1)) // the broker's alert precedes its close
	}
	return err
}
