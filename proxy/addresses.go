package proxy

import (
	"net"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/protocol"
)

// address is where a broker or the proxy listens.
type address struct {
	host string
	port int32
}

// isValid reports whether the host has the length of a domain name, and the port exists.
func (a address) isValid() bool {
	return a.host != "" && len(a.host) <= 255 && a.port >= 1 && a.port <= 65535
}

func (a address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(int(a.port))) }

// clientAddresses maps brokers to the addresses at which clients reach them.
type clientAddresses interface {
	// brokerAddress returns the address of a broker for clients. upstream is the broker's
	// address in the cluster, to which new connections for the broker will go. If it is empty,
	// the broker must be known already. If ok is false, clients cannot reach the broker, and it
	// is left out of responses.
	brokerAddress(id int32, upstream address) (a address, ok bool)
	// bootstrapAddress returns the bootstrap address. It stands in for controllers, which clients
	// cannot reach.
	bootstrapAddress() address
}

// rewriteAddresses replaces the addresses in a response. It knows each response for which the table
// of package apis has addresses.
func rewriteAddresses(addrs clientAddresses, resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.ProduceResponse:
		rewriteProduce(addrs, r)
	case *kmsg.FetchResponse:
		rewriteFetch(addrs, r)
	case *kmsg.MetadataResponse:
		rewriteMetadata(addrs, r)
	case *kmsg.FindCoordinatorResponse:
		rewriteFindCoordinator(addrs, r)
	case *kmsg.DescribeConfigsResponse:
		rewriteDescribeConfigs(addrs, r)
	case *kmsg.DescribeQuorumResponse:
		rewriteDescribeQuorum(addrs, r)
	case *kmsg.DescribeClusterResponse:
		rewriteDescribeCluster(addrs, r)
	case *kmsg.ShareFetchResponse:
		rewriteShareFetch(addrs, r)
	case *kmsg.ShareAcknowledgeResponse:
		rewriteShareAcknowledge(addrs, r)
	}
}

// rewriteBrokers rewrites a list of brokers in place, and drops those that clients cannot reach.
func rewriteBrokers[B any](
	addrs clientAddresses, brokers []B, fields func(*B) (id int32, host *string, port *int32),
) []B {
	kept := brokers[:0]
	for i := range brokers {
		id, host, port := fields(&brokers[i])
		a, ok := addrs.brokerAddress(id, address{*host, *port})
		if !ok {
			continue
		}
		*host = a.host
		*port = a.port
		kept = append(kept, brokers[i])
	}
	return kept
}

func rewriteMetadata(addrs clientAddresses, r *kmsg.MetadataResponse) {
	r.Brokers = rewriteBrokers(addrs, r.Brokers,
		func(b *kmsg.MetadataResponseBroker) (int32, *string, *int32) { return b.NodeID, &b.Host, &b.Port })
}

func rewriteProduce(addrs clientAddresses, r *kmsg.ProduceResponse) {
	r.Brokers = rewriteBrokers(addrs, r.Brokers,
		func(b *kmsg.ProduceResponseBroker) (int32, *string, *int32) { return b.NodeID, &b.Host, &b.Port })
}

func rewriteFetch(addrs clientAddresses, r *kmsg.FetchResponse) {
	r.Brokers = rewriteBrokers(addrs, r.Brokers,
		func(b *kmsg.FetchResponseBroker) (int32, *string, *int32) { return b.NodeID, &b.Host, &b.Port })
}

func rewriteShareFetch(addrs clientAddresses, r *kmsg.ShareFetchResponse) {
	r.NodeEndpoints = rewriteBrokers(addrs, r.NodeEndpoints,
		func(b *kmsg.ShareFetchResponseNodeEndpoint) (int32, *string, *int32) {
			return b.NodeID, &b.Host, &b.Port
		})
}

func rewriteShareAcknowledge(addrs clientAddresses, r *kmsg.ShareAcknowledgeResponse) {
	r.NodeEndpoints = rewriteBrokers(addrs, r.NodeEndpoints,
		func(b *kmsg.ShareAcknowledgeResponseNodeEndpoint) (int32, *string, *int32) {
			return b.NodeID, &b.Host, &b.Port
		})
}

// rewriteDescribeCluster rewrites brokers. Controllers get the bootstrap address, as clients cannot
// reach them.
func rewriteDescribeCluster(addrs clientAddresses, r *kmsg.DescribeClusterResponse) {
	// The proxy does not forward HTTP, and its filters may give topics other names than the registry knows.
	if tagged.Has(&r.UnknownTags, protocol.RegistryTag) {
		r.UnknownTags.Set(protocol.RegistryTag, nil)
	}
	const controllers = 2 // the endpoint type
	if r.EndpointType == controllers {
		for i := range r.Brokers {
			a := addrs.bootstrapAddress()
			r.Brokers[i].Host = a.host
			r.Brokers[i].Port = a.port
		}
		return
	}
	r.Brokers = rewriteBrokers(addrs, r.Brokers,
		func(b *kmsg.DescribeClusterResponseBroker) (int32, *string, *int32) {
			return b.NodeID, &b.Host, &b.Port
		})
}

// rewriteFindCoordinator rewrites coordinators. An unreachable coordinator is reported as
// COORDINATOR_NOT_AVAILABLE.
func rewriteFindCoordinator(addrs clientAddresses, r *kmsg.FindCoordinatorResponse) {
	rewrite := func(code *int16, id *int32, host *string, port *int32) {
		a := address{port: -1}
		if *code == 0 {
			var ok bool
			a, ok = addrs.brokerAddress(*id, address{*host, *port})
			if !ok {
				*code = int16(protocol.CoordinatorNotAvailable)
				*id = -1
				a = address{port: -1}
			}
		}
		*host = a.host
		*port = a.port
	}
	if r.Version < 4 {
		rewrite(&r.ErrorCode, &r.NodeID, &r.Host, &r.Port)
	} else { // these versions do not encode the fields
		r.Host = ""
		r.Port = 0
	}
	for i := range r.Coordinators {
		c := &r.Coordinators[i]
		rewrite(&c.ErrorCode, &c.NodeID, &c.Host, &c.Port)
	}
}

// rewriteDescribeQuorum replaces the listeners of controllers with the bootstrap address.
func rewriteDescribeQuorum(addrs clientAddresses, r *kmsg.DescribeQuorumResponse) {
	for i := range r.Nodes {
		for j := range r.Nodes[i].Listeners {
			l := &r.Nodes[i].Listeners[j]
			a := addrs.bootstrapAddress()
			l.Host = a.host
			l.Port = uint16(a.port)
		}
	}
}

// rewriteDescribeConfigs rewrites broker settings that contain addresses, and their synonyms.
func rewriteDescribeConfigs(addrs clientAddresses, response *kmsg.DescribeConfigsResponse) {
	for i := range response.Resources {
		resource := &response.Resources[i]
		if resource.ResourceType != kmsg.ConfigResourceTypeBroker {
			continue
		}
		id, err := strconv.ParseInt(resource.ResourceName, 10, 32)
		if err != nil {
			id = -1 // the cluster-wide default
		}
		for j := range resource.Configs {
			c := &resource.Configs[j]
			c.Value = rewriteSetting(addrs, int32(id), c.Name, c.Value)
			for k := range c.ConfigSynonyms {
				s := &c.ConfigSynonyms[k]
				s.Value = rewriteSetting(addrs, int32(id), s.Name, s.Value)
			}
		}
	}
}

// rewriteSetting returns the value of a broker's setting for clients.
func rewriteSetting(addrs clientAddresses, id int32, name string, value *string) *string {
	if value == nil || *value == "" {
		return value
	}
	if strings.HasPrefix(name, "listener.name.") { // a setting for a single listener
		name = name[strings.LastIndexByte(name, '.')+1:]
	}
	var rewritten string
	switch name {
	case "listeners", "advertised.listeners":
		rewritten = rewriteListeners(addrs, id, *value)
	case "bootstrap.servers", "controller.quorum.bootstrap.servers", "controller.quorum.voters",
		"zookeeper.connect":
		rewritten = rewriteHostList(*value, addrs.bootstrapAddress())
	case "host.name", "advertised.host.name":
		rewritten = addressOrBootstrap(addrs, id).host
	case "port", "advertised.port":
		rewritten = strconv.Itoa(int(addressOrBootstrap(addrs, id).port))
	default:
		return value
	}
	return &rewritten
}

// addressOrBootstrap returns the address at which clients reach a broker, or the bootstrap address
// if the broker is unknown.
func addressOrBootstrap(addrs clientAddresses, id int32) address {
	if id >= 0 {
		if a, ok := addrs.brokerAddress(id, address{}); ok {
			return a
		}
	}
	return addrs.bootstrapAddress()
}

// rewriteListeners rewrites a list of NAME://host:port. Every listener gets the address for
// clients, so that no address of the cluster leaks.
func rewriteListeners(addrs clientAddresses, id int32, value string) string {
	listeners := strings.Split(value, ",")
	for i, l := range listeners {
		name, _, ok := strings.Cut(l, "://")
		if !ok {
			name = "PLAINTEXT"
		}
		listeners[i] = name + "://" + addressOrBootstrap(addrs, id).String()
	}
	return strings.Join(listeners, ",")
}

// rewriteHostList replaces all addresses in a list of host:port or id@host:port, and keeps a path
// that follows the list.
func rewriteHostList(value string, a address) string {
	list, path, hasPath := strings.Cut(value, "/")
	hosts := strings.Split(list, ",")
	for i, h := range hosts {
		hosts[i] = a.String()
		if id, _, ok := strings.Cut(h, "@"); ok {
			hosts[i] = id + "@" + a.String()
		}
	}
	list = strings.Join(hosts, ",")
	if hasPath {
		list += "/" + path
	}
	return list
}
