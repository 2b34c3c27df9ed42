package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"weir/internal/net/socket"
	"weir/internal/sys/budget"
	"weir/internal/text/weburl"
	"weir/proxy/filter"
	"weir/proxy/recording"
	"weir/security"
	"weir/security/sasl"
)

// Config configures a proxy.
type Config struct {
	Clusters []Cluster

	// MaxRequestBytes is the largest request that a client may send; 0 means Kafka's default,
	// 100 MiB.
	MaxRequestBytes int
	// Memory bounds the memory for large frames that the proxy has to read as a whole, and
	// separately the memory for their decoded form, and for what filters add to records. The
	// bounds apply to requests and to responses, each on its own; 0 means 256 MiB, or shares of
	// the process's memory limit. Frames that are forwarded unread need no memory.
	Memory int
	// DialTimeout bounds the time to open an upstream connection, beyond its completed steps; 0 means 10
	// s.
	DialTimeout time.Duration
	// StallTimeout bounds how long a peer may stop reading or sending while a frame of its
	// connection occupies Memory; 0 means 30 s.
	StallTimeout time.Duration

	// DrainTimeout bounds the wait for outstanding responses after a client has closed its
	// sending side; 0 means 10 minutes.
	DrainTimeout time.Duration

	// Recorder records the client traffic; nil disables recording. While it records, the proxy
	// copies bytes that the kernel would otherwise move.
	Recorder *recording.Recorder

	// KnownPorts are the ports that RememberPorts got before the latest start. With them, a port
	// never goes from one cluster to another, even if brokers were down or have joined.
	KnownPorts []BrokerPort
	// RememberPorts gets the ports of all brokers whenever they change, before clients learn them;
	// nil means that they are forgotten when the proxy ends.
	RememberPorts func([]BrokerPort) error
	// KnownBrokers are those that HandOver of another proxy has returned. Clients can connect to
	// them from the start on.
	KnownBrokers []KnownBroker
	// RememberedBrokers are those that RememberBrokers got before the latest start. The proxy
	// tries their addresses if no server of Cluster.Upstream responds.
	RememberedBrokers []KnownBroker
	// RememberBrokers gets the brokers of all clusters after their addresses have changed; nil means
	// that they are forgotten when the proxy ends.
	RememberBrokers func([]KnownBroker) error

	refreshEvery time.Duration // zero means defaultRefresh
	limits       budget.Limits // zero means the process's limits

	Logger *slog.Logger
	Now    func() time.Time // nil means time.Now
	// Nil means net.Dialer.
	Dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	Listen func(network, addr string) (net.Listener, error) // nil means net.Listen
}

// Cluster configures a virtual cluster.
type Cluster struct {
	Name string
	// Upstream lists brokers of the upstream cluster as host:port, like bootstrap.servers.
	Upstream []string
	// Routes list topics that live in other clusters. They need Single.
	Routes []Route
	// Listen is the bootstrap address for clients, host:port.
	Listen string
	// BasePort is the port of broker 0; broker n gets BasePort+n. 0 means one above the port of
	// Listen, and -1 means any free port for each broker.
	BasePort int
	// Reserved are addresses at which other parts of the program listen, host:port. No broker gets
	// one of them.
	Reserved []string
	// Single offers all brokers at the address of Listen. The proxy sends each request to the
	// broker that is responsible for it.
	Single bool
	// SNI offers all brokers at the address of Listen under different host names, which clients
	// send in the TLS hello. The bootstrap address is Advertise. Without AdvertiseBrokers, broker 3
	// is "b3." followed by Advertise.
	SNI bool
	// TLS secures client connections and UpstreamTLS those to the brokers; nil means plaintext.
	TLS, UpstreamTLS *security.TLS
	// SASL authenticates clients at the proxy. If it is nil, SASL passes through to the brokers
	// or, if UpstreamSASL is set, clients do not authenticate.
	SASL *SASL
	// CertificateNames maps the subjects of client certificates to the names of users, as
	// ssl.principal.mapping.rules does on a broker; nil means that the subject is the name.
	CertificateNames *security.PrincipalMapper
	// PassingLogins name the users that log in at the brokers, if SASL passes through. Those of
	// PLAIN and SCRAM are always known.
	PassingLogins sasl.Readers
	// Naming describes, in any form, the settings that name users and their groups. If Reload changes
	// it, the client connections end, because filters would get outdated names.
	Naming string
	// TokensMechanism is the login with which the proxy asks the brokers for the owners of
	// delegation tokens, if SASL passes through. Without it, clients with such tokens are unknown.
	TokensMechanism security.Mechanism
	// UpstreamSASL holds the credentials with which the proxy authenticates to the brokers; nil
	// means that it does not.
	UpstreamSASL *security.Credentials
	// UpstreamMechanism is like UpstreamSASL, for all mechanisms. Only one of the two may be set.
	UpstreamMechanism security.Mechanism
	// Via is a SOCKS5 or HTTP proxy through which the brokers are reached:
	// socks5://user:password@host:port, or http://user:password@host:port for a proxy that
	// supports CONNECT.
	Via *url.URL
	// BrokerAddresses say where brokers are reached that advertise another address. The first one
	// that matches applies.
	BrokerAddresses []BrokerAddress
	// Standby is a second cluster for the same clients, see BeginSwitch; nil means that there is
	// none.
	Standby *Standby
	// Held lets clients wait from the start on, until the Switching that HeldClients returns ends.
	Held bool
	// SwitchMechanism is the login of Switching.Dial at both clusters; nil means the one for
	// clients. It is needed if SASL passes through.
	SwitchMechanism security.Mechanism
	// ProxyProtocol requires each client connection to begin with a PROXY protocol version 2
	// header, which a load balancer sends.
	ProxyProtocol bool
	// Advertise is the host that clients are told to connect to. If it is empty, each client is
	// told the host at which it reached the proxy. With host:port, the port stands for that of
	// Listen, and the ports of brokers follow it at the same distance as here.
	Advertise string
	// AdvertiseBrokers is where clients are told to find each broker, if that does not follow from
	// Advertise: a host, or host:port. In the host, $id stands for the id of the broker. With
	// host:port+$id, the port of broker n is n above the given port.
	AdvertiseBrokers string
	// IdleTimeout ends a connection when its client has sent no request for this time; 0 means that
	// the proxy leaves this to the brokers.
	IdleTimeout time.Duration
	// MaxLifetime ends each connection between two requests before it is older; 0 means never.
	// Connections of the same age end at different times in the last fifth of it, so that clients
	// do not return at once.
	MaxLifetime time.Duration
	// DrainTime bounds how long a connection outlives IdleTimeout and MaxLifetime to complete a SASL
	// exchange, or to let a share consumer acknowledge its records; 0 means 10 s.
	DrainTime time.Duration
	// PassUnknown forwards API keys and versions that the proxy does not know. Their responses
	// may contain addresses of the upstream cluster, so by default the proxy hides these keys
	// and versions from clients. Most filters disable it: see filter.Chain.PassesUnknown.
	PassUnknown bool
	// Filters see requests in this order, and responses in the reverse order.
	Filters []filter.Filter
}

// complete validates the configuration and sets the defaults.
func (c Config) complete() (Config, error) {
	c.setDefaults()
	if len(c.Clusters) == 0 {
		return c, errors.New("no cluster is configured")
	}
	c.Clusters = slices.Clone(c.Clusters)
	names := map[string]bool{}
	listeners := map[string]string{} // the name of the cluster that listens on an address
	for i := range c.Clusters {
		v := &c.Clusters[i]
		if err := v.complete(); err != nil {
			return c, fmt.Errorf("cluster %q: %w", v.Name, err)
		}
		if names[v.Name] {
			return c, fmt.Errorf("two clusters have the name %q", v.Name)
		}
		names[v.Name] = true
		if other, taken := listeners[v.Listen]; taken && !isAnyPort(v.Listen) {
			return c, fmt.Errorf("clusters %q and %q both listen on %s", other, v.Name, v.Listen)
		}
		listeners[v.Listen] = v.Name
	}
	return c, checkListenAddresses(c.Clusters)
}

// checkListenAddresses returns an error if two listeners would need the same port of a host. Their
// addresses can be spelled differently.
func checkListenAddresses(clusters []Cluster) error {
	all, reserved := portsOfClusters(clusters)
	for i, c := range all {
		if c.Bootstrap.Port == 0 {
			continue
		}
		for _, earlier := range all[:i] {
			if c.Bootstrap.Overlaps(earlier.Bootstrap) {
				return fmt.Errorf("cluster %q: listen address %s overlaps with %s of cluster %q",
					c.Name, c.Listen, earlier.Listen, earlier.Name)
			}
		}
		if slices.ContainsFunc(reserved, c.Bootstrap.Overlaps) {
			return fmt.Errorf("cluster %q: listen address %s is also used by the status endpoints", c.Name, c.Listen)
		}
	}
	return nil
}

func (c *Config) setDefaults() {
	c.refreshEvery = cmp.Or(c.refreshEvery, defaultRefresh)
	c.MaxRequestBytes = cmp.Or(c.MaxRequestBytes, 100<<20)
	c.Memory = cmp.Or(c.Memory, defaultMemory)
	c.DialTimeout = cmp.Or(c.DialTimeout, 10*time.Second)
	c.StallTimeout = cmp.Or(c.StallTimeout, 30*time.Second)
	c.DrainTimeout = cmp.Or(c.DrainTimeout, 10*time.Minute)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Dial == nil {
		c.Dial = new(net.Dialer).DialContext
	}
	if c.Listen == nil {
		c.Listen = socket.Listen
	}
}

func isAnyPort(addr string) bool {
	_, port, err := net.SplitHostPort(addr)
	return err == nil && port == "0"
}

// InvalidCluster reports an invalid setting of a Cluster.
type InvalidCluster struct {
	Key   string // the key of the setting in the YAML file
	Route int    // which of the cluster's routes has the setting, from 1 on; 0 if it is in none
	err   error
}

func (e *InvalidCluster) Error() string { return e.err.Error() }
func (e *InvalidCluster) Unwrap() error { return e.err }

func invalidSetting(key, format string, args ...any) error {
	return &InvalidCluster{Key: key, err: fmt.Errorf(format, args...)}
}

// complete validates the configuration of a cluster and sets the default of BasePort.
func (v *Cluster) complete() error {
	if err := v.checkUpstream(); err != nil {
		return err
	}
	if err := v.checkRoutes(); err != nil {
		return err
	}
	if err := v.checkStandby(); err != nil {
		return err
	}
	_, port, err := splitAddr(v.Listen)
	if err != nil {
		return invalidSetting("listen", "invalid listen address %q: want host:port", v.Listen)
	}
	switch {
	case v.Single && v.SNI:
		return invalidSetting("mode", "single and sni cannot be combined: choose one mode")
	case v.SNI && (v.TLS == nil || v.Advertise == ""):
		return invalidSetting("mode",
			"sni needs tls and advertise, the host name advertised to clients")
	}
	if v.TLS != nil {
		if _, err := v.TLS.Server(); err != nil {
			return invalidSetting("tls", "%w", err)
		}
	}
	switch {
	case v.BasePort == 0 && port == 0:
		v.BasePort = -1
	case v.BasePort == 0:
		v.BasePort = port + 1
	case v.BasePort < -1 || v.BasePort > 65535:
		return invalidSetting("base-port", "invalid base port %d: want 1 to 65535, or -1 for any free ports",
			v.BasePort)
	}
	if v.IdleTimeout < 0 {
		return invalidSetting("idle-timeout", "idle-timeout %s is negative", v.IdleTimeout)
	}
	if v.MaxLifetime < 0 {
		return invalidSetting("max-lifetime", "max-lifetime %s is negative", v.MaxLifetime)
	}
	if err := v.checkAdvertise(); err != nil {
		return err
	}
	return v.checkAdvertisedBrokers()
}

// upstreamLogin returns what the proxy logs in to the brokers with, or nil.
func (v *Cluster) upstreamLogin() security.Mechanism {
	if v.UpstreamSASL != nil {
		return v.UpstreamSASL
	}
	return v.UpstreamMechanism
}

// checkUpstream validates the settings that say how brokers are reached.
func (v *Cluster) checkUpstream() error {
	if len(v.Upstream) == 0 {
		return invalidSetting("upstream", "no upstream address is configured")
	}
	for _, addr := range v.Upstream {
		if host, port, err := splitAddr(addr); err != nil || host == "" || port == 0 {
			return invalidSetting("upstream", "invalid upstream %q: want host:port", addr)
		}
	}
	if v.UpstreamSASL != nil && v.UpstreamMechanism != nil {
		return invalidSetting("upstream-sasl", "the proxy can authenticate to the brokers with only one mechanism")
	}
	if v.UpstreamSASL != nil {
		if err := v.UpstreamSASL.Check(); err != nil {
			return invalidSetting("upstream-sasl", "upstream: %w", err)
		}
	}
	if v.Via != nil {
		_, port, err := splitAddr(v.Via.Host)
		knownScheme := v.Via.Scheme == "http" || v.Via.Scheme == "socks5"
		if err != nil || port == 0 || !knownScheme {
			return invalidSetting("upstream-proxy",
				"invalid upstream proxy %s: want socks5://host:port or http://host:port", weburl.Redact(v.Via.String()))
		}
	}
	return v.checkBrokerAddresses()
}

func splitAddr(addr string) (host string, port int, err error) {
	host, digits, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(digits, 10, 16)
	return host, int(n), err
}

// hasBrokerPorts reports whether each broker has a port of its own.
func (v *Cluster) hasBrokerPorts() bool { return !v.Single && !v.SNI }

// hasSameAddresses reports whether clients find v and w at the same addresses, and in the same way.
func (v *Cluster) hasSameAddresses(w *Cluster) bool {
	return v.Listen == w.Listen && v.BasePort == w.BasePort &&
		v.Single == w.Single && v.SNI == w.SNI &&
		(v.TLS == nil) == (w.TLS == nil) && v.ProxyProtocol == w.ProxyProtocol
}

// Check validates the configuration of a single cluster.
func (v Cluster) Check() error { return v.complete() }
