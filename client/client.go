package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"weir/client/producer"
)

// Client sends requests to a cluster as Kafka's admin client does.
type Client struct {
	caller
	log      *log
	refusals *refusals
	bodies   *bodies // nil without RecycleFetches
}

// Admin is the name that Kafka's log lines have for the client of most tools.
const Admin = "AdminClient clientId=adminclient-1"

// New returns a client with these Kafka client settings. It does not connect yet. If the client
// later has to wait, for example because a broker is down, it writes the reason to warnings. Its
// polls decompress a bounded amount at a time.
func New(p Properties, name string, warnings io.Writer, more ...kgo.Opt) (*Client, error) {
	opts, err := Options(p)
	if err != nil {
		return nil, err
	}
	return newClient(p, opts, name, warnings, more)
}

// NewService is New for a service, which may have another way to brokers whose names it cannot look
// up.
func NewService(p Properties, name string, warnings io.Writer, more ...kgo.Opt) (*Client, error) {
	opts, err := ServiceOptions(p)
	if err != nil {
		return nil, err
	}
	return newClient(p, opts, name, warnings, more)
}

// Like returns a client that connects as a Kafka client does, with further options.
func Like(kafka *kgo.Client, apiTimeout time.Duration, more ...kgo.Opt) (*Client, error) {
	own, err := kgo.NewClient(slices.Concat(kafka.Opts(), more)...)
	return &Client{caller: caller{Client: own, apiTimeout: apiTimeout}}, err
}

func newClient(
	p Properties, opts []kgo.Opt, name string, warnings io.Writer, more []kgo.Opt,
) (*Client, error) {
	api, err := p.millis("default.api.timeout.ms", time.Minute)
	if err != nil {
		return nil, err
	}
	c := &Client{log: &log{w: warnings, client: name}, refusals: &refusals{}}
	c.apiTimeout, c.handshakes = api, new(handshakes)
	opts = slices.Concat(opts, []kgo.Opt{kgo.WithHooks(c.log, c.handshakes)}, limitPolls(), more)
	if slices.ContainsFunc(more, func(o kgo.Opt) bool { _, ok := o.(recycleOption); return ok }) {
		c.bodies = new(bodies)
	}
	for i, opt := range opts {
		if d, ok := opt.(dialerOption); ok {
			if c.bodies != nil {
				d.dial = c.bodies.divert(d.dial)
			}
			opts[i] = kgo.Dialer(c.refusals.watch(d.dial))
		}
	}
	c.Client, err = kgo.NewClient(opts...)
	if err != nil {
		return nil, creation(configException, err.Error())
	}
	return c, nil
}

// ProduceSync writes records, and waits until they are acknowledged.
func (c *Client) ProduceSync(ctx context.Context, records ...*kgo.Record) kgo.ProduceResults {
	return c.Client.ProduceSync(ctx, records...)
}

// Options translates the settings that all clients have.
func Options(p Properties) ([]kgo.Opt, error) { return options(p, net.LookupHost, false) }

// ServiceOptions is Options for a service, which may start before the names of its brokers are
// known. An error is the reason itself, because a service does not print causes as Kafka's tools
// do.
func ServiceOptions(p Properties) ([]kgo.Opt, error) {
	all, err := options(p, func(string) ([]string, error) { return nil, nil }, true)
	if e, ok := errors.AsType[*Exception](err); ok && e.Cause != nil {
		err = e.Cause
	}
	return all, err
}

func options(
	p Properties, lookUp func(host string) ([]string, error), isService bool,
) ([]kgo.Opt, error) {
	seeds, err := bootstrap(p["bootstrap.servers"], lookUp)
	if err != nil {
		return nil, err
	}
	request, err := p.millis("request.timeout.ms", 30*time.Second)
	if err != nil {
		return nil, err
	}
	secure, err := security(p, isService)
	if err != nil {
		return nil, err
	}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), namedTopics)
	opts := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.MaxVersions(versions),
		kgo.ClientID(p.text("client.id", "adminclient-1")),
		kgo.SoftwareNameAndVersion("weir", "4.4.0"),
		kgo.RequestTimeoutOverhead(min(max(request, 100*time.Millisecond), 15*time.Minute)),
		kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.DisableClientMetrics(),
		producer.DefaultCompression(),
	}
	return append(opts, secure...), nil
}

// SplitServers returns the addresses in a value of bootstrap.servers, without prefixes such as SASL_SSL://.
func SplitServers(servers string) (addresses []string) {
	for s := range strings.SplitSeq(servers, ",") {
		s = strings.TrimSpace(s)
		if s == "" {
			continue
		}
		if _, after, ok := strings.Cut(s, "://"); ok {
			s = after
		}
		addresses = append(addresses, s)
	}
	return addresses
}

// bootstrap reads a list of host:port.
func bootstrap(
	servers string, lookUp func(host string) ([]string, error),
) ([]string, error) {
	var seeds []string
	for _, s := range SplitServers(servers) {
		host, port, err := net.SplitHostPort(s)
		if err != nil || host == "" || port == "" {
			return nil, creation(configException, "Invalid url in bootstrap.servers: "+s)
		}
		if _, err := lookUp(host); err != nil {
			continue
		}
		seeds = append(seeds, s)
	}
	if len(seeds) == 0 {
		return nil, creation(configException, "No resolvable bootstrap urls given in bootstrap.servers")
	}
	return seeds, nil
}

// creation returns the error for a client that cannot be created. As in Kafka, the reason is the
// cause of the exception.
func creation(class, reason string) error {
	return &Exception{Class: kafkaException, Message: "Failed to create new KafkaAdminClient",
		Cause: &Exception{Class: class, Message: reason}}
}

// newestVersion returns the newest version of an API that the cluster has. A request with a field
// that this version lacks has to be refused: the client would send it without the field.
func (c *Client) newestVersion(ctx context.Context, key int16) (int16, error) {
	answer, err := c.Call(ctx, "apiVersions", kmsg.NewPtrApiVersionsRequest())
	if err != nil {
		return -1, err
	}
	for _, k := range answer.(*kmsg.ApiVersionsResponse).ApiKeys {
		if k.ApiKey == key {
			return k.MaxVersion, nil
		}
	}
	return math.MaxInt16, nil // the request itself gets a better error
}

// log prints the reason why a client waits, like the log lines of Kafka's tools.
type log struct {
	w      io.Writer
	client string
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (l *log) OnBrokerConnect(b kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || errors.Is(err, context.Canceled) {
		return
	}
	id := b.NodeID
	if id < -1 { // a seed
		id = -1
	}
	address := net.JoinHostPort(b.Host, fmt.Sprint(b.Port))
	l.warn(fmt.Sprintf("Connection to node %d (%s) could not be established. Node may not be available.", id, address),
		"org.apache.kafka.clients.NetworkClient")
}

func (l *log) warn(message, class string) {
	Warn(l.out(), "["+l.client+"] "+message, class)
}

// fail prints an error together with its reason, because the tool prints only the error.
func (l *log) fail(message string, err error, class string) {
	Error(l.out(), "["+l.client+"] "+message, class)
	fmt.Fprintln(l.out(), Java(err))
}

func (l *log) out() io.Writer {
	if l.w == nil {
		return os.Stderr
	}
	return l.w
}

// Warn prints a warning like the logger of Kafka's tools. class is the Java class that logs it in
// Kafka.
func Warn(w io.Writer, message, class string) { logLine(w, "WARN", message, class) }

// Error is like Warn, but logs an error.
func Error(w io.Writer, message, class string) { logLine(w, "ERROR", message, class) }

func logLine(w io.Writer, level, message, class string) {
	fmt.Fprintf(w, "[%s] %s %s (%s)\n", time.Now().Format("2006-01-02 15:04:05,000"), level, message, class)
}
