package doctor

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/offline"
	"weir/protocol"
)

const (
	maxBrokers  = 100 // the number of advertised addresses to try
	maxParallel = 8   // the number of addresses to try at the same time
)

// Network has the functions with which the doctor reaches other machines. The zero value uses the
// network of this machine.
type Network struct {
	Lookup func(ctx context.Context, host string) ([]string, error)
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// Examine connects to a bootstrap server as the client would, and then to every broker that the
// metadata names. No step takes longer than limit. Progress is called after each contact, from one
// goroutine at a time.
func Examine(
	ctx context.Context, n Network, client Client, bootstrap Address, limit time.Duration, progress func(*Contact),
) Facts {
	if n.Lookup == nil {
		n.Lookup = net.DefaultResolver.LookupHost
	}
	if n.Dial == nil {
		n.Dial = new(net.Dialer).DialContext
	}
	p := prober{Network: n, client: client, limit: limit}
	f := Facts{Client: client, Bootstrap: Contact{Address: bootstrap, Node: -1}}
	meta := p.contact(ctx, &f.Bootstrap)
	progress(&f.Bootstrap)
	if meta == nil {
		return f
	}
	for _, broker := range meta.Brokers[:min(len(meta.Brokers), maxBrokers)] {
		f.Brokers = append(f.Brokers, Contact{Address: Address{broker.Host, broker.Port}, Node: broker.NodeID})
	}
	slices.SortFunc(f.Brokers, func(a, b Contact) int { return int(a.Node) - int(b.Node) })
	var all sync.WaitGroup
	var printing sync.Mutex
	free := make(chan struct{}, maxParallel)
	for i := range f.Brokers {
		free <- struct{}{}
		all.Go(func() {
			p.contact(ctx, &f.Brokers[i])
			printing.Lock()
			progress(&f.Brokers[i])
			printing.Unlock()
			<-free
		})
	}
	all.Wait()
	f.Topics, f.Offline = troubled(meta), offline.FromMetadata(meta)
	return f
}

// prober connects like one client.
type prober struct {
	Network
	client Client
	limit  time.Duration
}

// contact takes the steps of a client, and records the first step that fails. If a step fails, the
// response is nil.
func (p *prober) contact(ctx context.Context, c *Contact) *kmsg.MetadataResponse {
	if c.IPs, c.Err = p.resolve(ctx, c.Host); c.Err != nil {
		return nil
	}
	c.Failed = Connect
	nc, ip, err := p.dial(ctx, c.IPs, c.Port)
	c.Err = err
	if err != nil {
		return nil
	}
	defer func() { nc.Close() }()
	w := &wire{Conn: nc, limit: p.limit}
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	meta, err := p.talk(ctx, c, w)
	c.Err = err
	if err == nil {
		c.Failed = Done
		return meta
	}
	w.Close()
	c.Seen = p.identifyPort(ctx, c, w, net.JoinHostPort(ip, fmt.Sprint(c.Port)))
	return nil
}

func (p *prober) resolve(ctx context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	if host == "" {
		return nil, errors.New("the host name is empty")
	}
	ctx, cancel := context.WithTimeout(ctx, p.limit)
	defer cancel()
	return p.Lookup(ctx, host)
}

// dial connects to the first address that accepts the connection, and returns that address. If no
// address accepts, it returns the error of the last one.
func (p *prober) dial(ctx context.Context, ips []string, port int32) (net.Conn, string, error) {
	err := errors.New("the name has no address")
	for _, ip := range ips {
		limited, cancel := context.WithTimeout(ctx, p.limit)
		var nc net.Conn
		nc, err = p.Dial(limited, "tcp", net.JoinHostPort(ip, fmt.Sprint(port)))
		cancel()
		if err == nil {
			return nc, ip, nil
		}
	}
	return nil, "", err
}

// talk takes the steps after the TCP connection.
func (p *prober) talk(ctx context.Context, c *Contact, w *wire) (*kmsg.MetadataResponse, error) {
	if p.client.TLS != nil {
		c.Failed = Handshake
		if err := w.secure(ctx, p.client.TLS(c.Host)); err != nil {
			return nil, err
		}
	}
	c.Failed = Versions
	var err error
	if c.APIs, err = w.versions(); err != nil {
		return nil, err
	}
	if p.client.Mechanism != "" {
		c.Failed = Login
		if err := w.login(ctx, &p.client, c.Address.String(), c.APIs); err != nil {
			return nil, err
		}
	}
	c.Failed = Metadata
	r, ok := c.APIs[int16(kmsg.Metadata)]
	if !ok {
		return nil, errNoMetadata
	}
	q := kmsg.NewPtrMetadataRequest()
	q.Version = min(r.Max, q.MaxVersion())
	if p.client.Topic != "" {
		topic := kmsg.NewMetadataRequestTopic()
		topic.Topic = &p.client.Topic
		q.Topics = append(q.Topics, topic)
	}
	answer, err := w.sendRequest(q)
	if err != nil {
		return nil, err
	}
	meta := answer.(*kmsg.MetadataResponse)
	if meta.ClusterID != nil {
		c.ClusterID = *meta.ClusterID
	}
	return meta, nil
}

// errNoMetadata reports a port that is not for clients.
var errNoMetadata = errors.New("the node serves no Metadata requests")

// troubled returns the topics that have an error or a partition without a leader.
func troubled(meta *kmsg.MetadataResponse) []Topic {
	var out []Topic
	for _, t := range meta.Topics {
		bad := Topic{Err: protocol.Code(t.ErrorCode)}
		if t.Topic != nil {
			bad.Name = *t.Topic
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				bad.Leaderless = append(bad.Leaderless, Partition{
					p.Partition, p.Replicas, p.OfflineReplicas,
				})
			}
		}
		if bad.Err != protocol.None || len(bad.Leaderless) > 0 {
			slices.SortFunc(bad.Leaderless, func(a, b Partition) int {
				return int(a.ID) - int(b.ID)
			})
			out = append(out, bad)
		}
	}
	slices.SortFunc(out, func(a, b Topic) int { return strings.Compare(a.Name, b.Name) })
	return out
}
