package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"strconv"

	"weir/internal/report/offline"
	"weir/protocol"
	"weir/security"
)

// Client has the client's settings for connections.
type Client struct {
	TLS   func(host string) *tls.Config // nil for connections without TLS
	Login security.Mechanism            // nil if the client does not log in
	// Mechanism is the SASL mechanism. If it is set and Login is nil, the doctor does not implement
	// the mechanism.
	Mechanism string
	Topic     string // the topic to check, "" for all
	Release   string // the client's Kafka release, such as 2.0, or "" if it is unknown
}

// protocol returns the client's security.protocol.
func (c *Client) protocol() string { return protocolOf(c.TLS != nil, c.Mechanism != "") }

func protocolOf(tls, login bool) string {
	switch {
	case tls && login:
		return "SASL_SSL"
	case tls:
		return "SSL"
	case login:
		return "SASL_PLAINTEXT"
	}
	return "PLAINTEXT"
}

// Address is a host and port from the client's settings or from the metadata.
type Address struct {
	Host string
	Port int32
}

func (a Address) String() string { return net.JoinHostPort(a.Host, strconv.Itoa(int(a.Port))) }

// Step is a step of connecting, in the order in which clients take them.
type Step int

// The steps.
const (
	Resolve   Step = iota // look up the host name
	Connect               // open a TCP connection
	Handshake             // negotiate TLS
	Versions              // ask for the API versions
	Login                 // authenticate
	Metadata              // ask for the brokers and topics
	Done                  // all steps have succeeded
)

// Contact is an attempt to connect to an address as the client would.
type Contact struct {
	Address
	Node int32 // -1 for the bootstrap server, whose id is not known yet

	IPs    []string // the addresses of the host name
	Failed Step     // the first step that failed, or Done
	Err    error    // why it failed
	Seen   Port     // after a failure, what the doctor has found on the port

	APIs      map[int16]Range // the API versions of the broker
	ClusterID string
}

// Range is a range of versions, inclusive.
type Range struct{ Min, Max int16 }

// Port is what the doctor has found out about a port where a client has failed.
type Port struct {
	Kind       PortKind
	Mechanisms []string          // the SASL mechanisms of a listener that requires a login
	Shown      *x509.Certificate // the certificate of a TLS listener
}

// PortKind is what listens on a port.
type PortKind int

// The kinds of ports.
const (
	Unknown PortKind = iota
	Plain            // Kafka's protocol without TLS
	TLS              // TLS
	HTTP             // a web server
	Silent           // accepts connections, but sends nothing
)

// Facts are what the doctor has observed.
type Facts struct {
	Client    Client
	Bootstrap Contact
	Brokers   []Contact // the advertised addresses
	Topics    []Topic
	Offline   offline.Diagnosis // of the partitions without a leader
	Target    string            // follows --bootstrap-server in suggested commands; "" for the bootstrap address
}

// Topic is a topic that the client cannot use completely.
type Topic struct {
	Name       string
	Err        protocol.Code // None if only partitions have errors
	Leaderless []Partition
}

// Partition is a partition without a leader.
type Partition struct {
	ID       int32
	Replicas []int32
	Offline  []int32
}
