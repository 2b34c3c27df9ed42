package rpc

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/config"
	"weir/internal/sys/steady"
	"weir/membership/stream"
)

// place identifies this node in a cluster. The cluster id is "" until a new quorum has its first
// leader.
type place struct {
	cluster string
	node    int32
}

// SetCluster sets the cluster and the node id that this node reports to other nodes. If the cluster
// id is not known yet, it is "", and a later call of SetCluster sets it.
func (x *Calls) SetCluster(cluster string, node int32) {
	before := x.place.Swap(&place{cluster, node})
	if (before == nil || before.cluster == "") && cluster != "" {
		close(x.clusterKnown)
	}
}

// ClusterKnown is closed when this node knows the id of its cluster.
func (x *Calls) ClusterKnown() <-chan struct{} { return x.clusterKnown }

// Cluster returns the values of the last call of SetCluster. ok is false before the first call.
func (x *Calls) Cluster() (cluster string, node int32, ok bool) {
	if p := x.place.Load(); p != nil {
		return p.cluster, p.node, true
	}
	return "", -1, false
}

// SetOrigin sets the source of stream.Identity.Origin, before the first stream. isPending means that the node may
// learn it without another node's help: it is reading its metadata, or bootstrapping a cluster.
func (x *Calls) SetOrigin(origin func() (tag uint32, isPending bool)) { x.origin = origin }

// checkOriginWhenKnown repeats the handshake's check for a stream that has arrived while this node was starting.
func (x *Calls) checkOriginWhenKnown(from stream.Identity) error {
	ctx, cancel := context.WithTimeout(x.reverse.ctx, callTimeout)
	defer cancel()
	for _, isPending := x.origin(); isPending && from.Origin != 0; _, isPending = x.origin() {
		if steady.Sleep(ctx, 5*time.Millisecond) != nil {
			return ErrStarting
		}
	}
	return stream.CheckOrigin(x.identity(), from)
}

// identity has the data by which this node identifies itself to other nodes.
func (x *Calls) identity() stream.Identity {
	cluster, node, _ := x.Cluster()
	origin, _ := x.origin()
	return stream.Identity{
		Origin:      origin,
		Cluster:     cluster,
		Node:        node,
		Quorum:      x.voters,
		Incarnation: x.incarnation,
		CannotDial:  x.isOnlyController,
		Generation:  x.Generation(),
	}
}

// nodeEndpoint returns the listener that other nodes connect to, and its advertised address. This
// is the controller listener, or the inter-broker listener if there is no controller listener. For
// a voter, the address is the one in the list of voters.
func nodeEndpoint(c *Config) (listener config.Listener, address string) {
	i := slices.IndexFunc(c.Endpoints, func(l config.Listener) bool { return l.Controller })
	if i < 0 {
		i = slices.IndexFunc(c.Endpoints, func(l config.Listener) bool { return l.InterBroker })
	}
	e := c.Endpoints[max(i, 0)]
	if e.Controller {
		for _, v := range c.Settings.Voters() {
			if v.ID == c.NodeID {
				return e, joinHostPort(v.Host, v.Port)
			}
		}
	}
	return e, joinHostPort(e.AdvertisedHost, e.AdvertisedPort)
}

func joinHostPort(host string, port int32) string {
	return net.JoinHostPort(host, strconv.Itoa(int(port)))
}

// votersHash returns a hash of the list of voters, so that nodes can check that they have the same
// list. It is "" if the list has fewer than two voters.
func votersHash(s *config.Static) string {
	voters := s.Voters()
	if len(voters) < 2 {
		return ""
	}
	var all []string
	for _, v := range voters {
		all = append(all, strconv.Itoa(int(v.ID))+"@"+joinHostPort(v.Host, v.Port))
	}
	slices.Sort(all)
	sum := sha256.Sum256([]byte(strings.Join(all, ",")))
	return hex.EncodeToString(sum[:16])
}
