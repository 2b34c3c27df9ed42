package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"weir/internal/sys/syserr"
	"weir/protocol"
)

// Problem is a reason why the client cannot connect, or cannot use the cluster.
type Problem struct {
	Cause  Cause
	What   string // what is wrong
	Change string // what to change, and where
}

// Cause names the kind of a problem.
type Cause string

// The causes.
const (
	BootstrapName       Cause = "the name of the bootstrap server does not resolve"
	BootstrapPort       Cause = "the bootstrap server is not reachable"
	AdvertisedName      Cause = "an advertised name does not resolve"
	AdvertisedLocalhost Cause = "a broker advertises localhost to other machines"
	AdvertisedWildcard  Cause = "a broker advertises 0.0.0.0"
	AdvertisedPort      Cause = "a broker advertises a port that is not reachable"
	AdvertisedHost      Cause = "a broker advertises an address that is not reachable"
	AdvertisedElsewhere Cause = "an advertised address belongs to another cluster"
	ClosedAtOnce        Cause = "the port closes every connection"
	NoAnswer            Cause = "the port does not respond"
	NotKafka            Cause = "the port is not a Kafka listener"
	ControllerPort      Cause = "the port belongs to a controller"
	TLSOnPlainPort      Cause = "the client uses TLS and the port does not"
	PlainOnTLSPort      Cause = "the port uses TLS and the client does not"
	Untrusted           Cause = "the client does not trust the certificate"
	CertificateName     Cause = "the certificate is for another host name"
	CertificateDates    Cause = "the certificate has expired or is not valid yet"
	ClientCertificate   Cause = "the broker rejects the client's certificate"
	TLSVersions         Cause = "client and broker have no TLS version or cipher in common"
	LoginMissing        Cause = "the broker requires authentication"
	LoginRefused        Cause = "authentication failed"
	LoginMechanism      Cause = "the broker does not enable the SASL mechanism"
	LoginUnprepared     Cause = "the client has no credentials to authenticate with"
	LoginUnexpected     Cause = "the client uses SASL and the port does not"
	ClientTooOld        Cause = "the client is too old for the broker"
	BrokerTooOld        Cause = "the broker is too old for the client"
	NoBrokers           Cause = "the metadata lists no broker"
	TopicMissing        Cause = "the topic does not exist"
	TopicDenied         Cause = "the client is not authorized to access the topic"
	TopicLeaderless     Cause = "a topic has offline partitions"
	TopicError          Cause = "the broker returns an error for a topic"
	ReplicaDamaged      Cause = "a broker has damaged replicas"
	ClusterSplit        Cause = "brokers share a ZooKeeper but not a cluster"
	Unclear             Cause = "the connection fails"
)

// Diagnose explains the facts. It returns the problems in the order in which a client meets them.
// If the client can connect, there are none.
func Diagnose(f *Facts) []Problem {
	if f.Bootstrap.Failed != Done {
		return []Problem{f.bootstrap()}
	}
	var out []Problem
	if p, old := f.release(); old {
		out = append(out, p)
	}
	if len(f.Brokers) == 0 {
		out = append(out, Problem{NoBrokers,
			fmt.Sprintf("%s responds, but its metadata lists no broker that clients can use.",
				f.Bootstrap.Address),
			"Wait until the brokers have registered with the controller. If that does not " +
				"help, look for errors in " +
				"their logs."})
	}
	out = append(out, f.advertised()...)
	return append(out, f.topics()...)
}

// bootstrap explains why the first connection failed.
func (f *Facts) bootstrap() Problem {
	c := &f.Bootstrap
	switch {
	case c.Failed == Resolve:
		advice := "Correct the name in bootstrap.servers, or add it to DNS or to the hosts " +
			"file of this machine."
		if !strings.Contains(c.Host, ".") {
			advice += " If it is the name of a container, only containers of the same network " +
				"can resolve it: run " +
				"the client there, or publish the port and connect to the machine that runs " +
				"the container."
		}
		return Problem{BootstrapName,
			fmt.Sprintf("The name %q does not resolve on this machine (%v).",
				c.Host, reason(c.Err)), advice}
	case c.Failed == Connect && syserr.IsRefused(c.Err):
		advice := "Start the broker, or correct the port in bootstrap.servers. If the broker " +
			"runs in a container, " +
			"publish its port (docker run -p)."
		if !loopback(c.Host) {
			advice += " If it is running, check its listeners config: with localhost there, it accepts only " +
				"connections from its own machine."
		}
		return Problem{BootstrapPort,
			fmt.Sprintf("Nothing is listening at %s: connection refused.", c.Address),
			advice}
	case c.Failed == Connect:
		return Problem{BootstrapPort,
			fmt.Sprintf("%s cannot be reached (%v).", c.Address, reason(c.Err)),
			"Check the address in bootstrap.servers, then the firewalls and routes between " +
				"this machine and the " +
				"broker."}
	}
	return f.port(c, "")
}

// topics explains what is wrong with topics. Problems of the same kind become one.
func (f *Facts) topics() []Problem {
	var out []Problem
	var leaderless []string
	for _, t := range f.Topics {
		switch {
		case t.Err == protocol.UnknownTopicOrPartition:
			out = append(out, Problem{TopicMissing,
				fmt.Sprintf("The topic %q does not exist.", t.Name),
				"Correct the name, or create the topic with kafka-topics --create. Brokers " +
					"create topics for clients " +
					"only with auto.create.topics.enable=true."})
		case t.Err == protocol.TopicAuthorizationFailed:
			out = append(out, Problem{TopicDenied,
				fmt.Sprintf("The client lacks Describe on topic %q.", t.Name),
				"Grant its user Read or Write on the topic, with weir acls allow or kafka-acls --add."})
		case len(t.Leaderless) > 0:
			for _, p := range t.Leaderless {
				leaderless = append(leaderless, fmt.Sprintf("%s-%d", t.Name, p.ID))
			}
		case t.Err == protocol.LeaderNotAvailable:
			leaderless = append(leaderless, t.Name)
		default:
			out = append(out, Problem{TopicError,
				fmt.Sprintf("The broker returns an error for the topic %q: %v.",
					t.Name, t.Err), "Look for the topic in the brokers' logs."})
		}
	}
	if len(leaderless) > 0 {
		out = append(out, f.leaderless(leaderless))
	}
	return out
}

func (f *Facts) leaderless(partitions []string) Problem {
	const most = 10
	names := strings.Join(partitions[:min(len(partitions), most)], ", ")
	if more := len(partitions) - most; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	p := Problem{TopicLeaderless,
		"These partitions are offline (they have no leader), so clients can neither produce to them nor " +
			"consume from them: " +
			names + ".",
		"Wait a moment if the topic is new."}
	if f.Offline.Partitions > 0 {
		p.What = f.Offline.Summary() + " " + p.What
		p.Change = f.Offline.Advice(cmp.Or(f.Target, f.Bootstrap.Address.String()))
	}
	return p
}
