package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/tagged"
	"weir/internal/text/weburl"
	"weir/protocol"
	"weir/schema/remote"
)

// Discovery of the schema registry keeps these invariants:
//
//  1. An address is used only after it has returned the instance id that the broker has reported. Behind
//     a mapped port or on a loopback address, another cluster's registry may listen there.
//  2. A client that reaches its brokers over TLS uses only HTTPS, and verifies the host name.
//  3. No password, token or certificate is sent. The user has not chosen the address, so none is meant
//     for it. A registry that requires one is not contacted.
//  4. It needs no permission, and creates nothing.

// ErrNoRegistryReported means that no broker reports a schema registry. Apache Kafka, earlier versions of
// Weir and the proxy never do.
var ErrNoRegistryReported = errors.New("the cluster reports none")

// registryProbeTime limits the wait for one address. A firewall may drop the connection silently.
const registryProbeTime = 2 * time.Second

// ReportedRegistry is the schema registry that a broker says it serves.
type ReportedRegistry struct {
	protocol.RegistryReport
	brokerHost string // at which this client reaches the broker
}

// FindRegistry returns the configs for a verified registry of this cluster: schema.registry.url and, for
// HTTPS, schema.registry.ssl.*. p has the client's own configs.
func (c *Client) FindRegistry(ctx context.Context, p Properties) (Properties, error) {
	first, brokers, err := c.ReportedRegistry(ctx)
	if err != nil {
		return nil, err
	}
	found, err := first.Verify(ctx, p)
	if err == nil {
		return found, nil
	}
	// Not every broker serves a registry, or has its port published. A silent broker counts as one without.
	brokers = slices.DeleteFunc(brokers, func(b Node) bool { return b.ID == first.Broker })
	others, _ := askInStep(ctx, c, detailTimeout, brokers, func(ctx context.Context, id int32) (v verdict, _ error) {
		if r, _, err := askForRegistry(ctx, c.Broker(int(id)).RetriableRequest); err == nil {
			v.found, v.err = r.Verify(ctx, p)
		}
		return v, nil
	})
	for _, v := range others {
		if v.found != nil {
			return v.found, nil
		}
		if v.err != nil && errors.Is(err, ErrNoRegistryReported) {
			err = v.err
		}
	}
	return nil, cmp.Or(ctx.Err(), err)
}

// verdict is the result of ReportedRegistry.Verify.
type verdict struct {
	found Properties
	err   error
}

// ReportedRegistry returns the report of one broker, and all brokers.
func (c *Client) ReportedRegistry(ctx context.Context) (ReportedRegistry, []Node, error) {
	ctx, cancel := c.WithTimeout(ctx, detailTimeout)
	defer cancel()
	type response struct {
		report  ReportedRegistry
		brokers []Node
	}
	r, err := firstResult(ctx, func() (r response, err error) {
		r.report, r.brokers, err = askForRegistry(ctx, c.Request)
		return r, err
	})
	if err != nil && !errors.Is(err, ErrNoRegistryReported) {
		err = fmt.Errorf("cannot ask the cluster for one: %w", err)
	}
	return r.report, r.brokers, err
}

func askForRegistry(
	ctx context.Context, send func(context.Context, kmsg.Request) (kmsg.Response, error),
) (r ReportedRegistry, brokers []Node, err error) {
	q := kmsg.NewPtrDescribeClusterRequest()
	q.UnknownTags.Set(protocol.RegistryTag, nil)
	response, err := send(ctx, q)
	if err != nil {
		if Is(permanent(err), protocol.UnsupportedVersion) {
			err = ErrNoRegistryReported
		}
		return r, nil, err
	}
	resp := response.(*kmsg.DescribeClusterResponse)
	report, _ := tagged.JSON[protocol.RegistryReport](&resp.UnknownTags, protocol.RegistryTag)
	if report == nil {
		return r, nil, ErrNoRegistryReported
	}
	r.RegistryReport = *report
	for _, b := range resp.Brokers {
		if brokers = append(brokers, Node{ID: b.NodeID, Host: b.Host, Port: b.Port}); b.NodeID == r.Broker {
			r.brokerHost = b.Host
		}
	}
	return r, brokers, nil
}

// Verify is FindRegistry for the registry of one broker.
func (r ReportedRegistry) Verify(ctx context.Context, p Properties) (Properties, error) {
	urls := r.urls()
	if len(urls) == 0 {
		return nil, ErrNoRegistryReported
	}
	about := func(address string) string { return fmt.Sprintf("broker %d reports one at %s", r.Broker, address) }
	if strings.HasSuffix(strings.ToUpper(p["security.protocol"]), "SSL") {
		if !isHTTPS(urls[0]) {
			return nil, fmt.Errorf("%s, which does not use TLS, unlike the connection to the broker", about(urls[0]))
		}
		urls = slices.DeleteFunc(urls, func(address string) bool { return !isHTTPS(address) })
	}
	if r.NeedsLogin {
		return nil, fmt.Errorf("%s, which requires authentication; credentials are only sent to a configured URL",
			about(urls[0]))
	}
	var failure error
	for _, address := range urls {
		configs := registryConfigs(address, p)
		err := r.probe(ctx, configs)
		if err == nil {
			return configs, nil
		}
		failure = cmp.Or(failure, fmt.Errorf("%s, but %w", about(address), err))
	}
	return nil, failure
}

func (r ReportedRegistry) probe(ctx context.Context, configs Properties) error {
	transport, err := remote.NewTransport(configs, "schema.registry.")
	if err != nil {
		return err
	}
	registry := remote.New(remote.Config{URLs: []string{configs["schema.registry.url"]}, Location: "that address",
		Transport: transport, Timeout: registryProbeTime})
	defer registry.CloseIdleConnections()
	instance, err := registry.Instance(ctx)
	if err == nil && (instance == "" || instance != r.Instance) {
		return errors.New("another server responds there")
	}
	return err
}

// urls returns the addresses at which this client may reach the registry, HTTPS first.
func (r ReportedRegistry) urls() (urls []string) {
	for _, isTLS := range []bool{true, false} {
		for _, l := range r.Listeners {
			hosts := []string{l.Host, r.brokerHost} // a certificate or a mapped port may need the second
			if weburl.IsLoopback(l.Host) && !weburl.IsLoopback(r.brokerHost) {
				hosts = hosts[:1]
			}
			for _, host := range hosts {
				u := url.URL{Scheme: "http", Host: net.JoinHostPort(host, strconv.Itoa(l.Port))}
				if l.TLS {
					u.Scheme = "https"
				}
				if l.TLS == isTLS && host != "" && !slices.Contains(urls, u.String()) {
					urls = append(urls, u.String())
				}
			}
		}
	}
	return urls
}

func isHTTPS(address string) bool { return strings.HasPrefix(address, "https:") }

// registryConfigs returns the configs for a discovered address. A broker's registry usually has the
// broker's certificate, so the brokers' trust store applies unless the registry has its own.
func registryConfigs(address string, p Properties) Properties {
	configs := Properties{"schema.registry.url": address}
	if !isHTTPS(address) {
		return configs
	}
	prefix := "schema.registry.ssl."
	if p[prefix+"truststore.location"]+p[prefix+"truststore.certificates"] == "" {
		prefix = "ssl."
	}
	for key, value := range p {
		name, ok := strings.CutPrefix(key, prefix)
		if ok && (strings.HasPrefix(name, "truststore.") || name == "enabled.protocols" || name == "cipher.suites") {
			configs["schema.registry.ssl."+name] = value
		}
	}
	return configs
}

// DefaultSchemaTopic is the default of kafkastore.topic, in Weir's registry and in Confluent's.
const DefaultSchemaTopic = "_schemas"
