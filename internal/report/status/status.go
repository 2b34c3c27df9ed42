package status

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/net/peer"
	"weir/internal/report/offline"
	"weir/internal/report/reach"
	"weir/protocol"
	"weir/protocol/response"
)

// Cluster is the state of a cluster as one of its brokers reports it.
type Cluster struct {
	ClusterID  string   `json:"clusterId"`
	Leader     int32    `json:"leader"` // the active controller, -1 for none
	Term       int32    `json:"term"`
	Committed  int64    `json:"committed"` // entries of the metadata log
	Members    []Member `json:"members"`
	Partitions int      `json:"partitions"`
	// features that the broker supports at a higher level than the cluster has
	Unused []string `json:"unusedFeatures,omitempty"`
	// partitions with fewer replicas in sync than they have
	Troubled []Partition `json:"underReplicated"`
	// Stale is set if there is no active controller, or if the broker lacks its latest metadata. More
	// partitions than those in Troubled may then be under-replicated.
	Stale bool `json:"stale"`
	// Partial is set if Troubled may omit topics, because the user may not describe them. Without
	// Totals, the counts omit them too.
	Partial bool `json:"partial"`
	// Totals is nil for Kafka and for earlier versions of Weir.
	Totals *Totals `json:"totals"`
	// Unreachable are the failed connections that the responding nodes report.
	Unreachable []reach.Failure `json:"unreachable,omitempty"`
	// Offline says what the partitions without a leader wait for. It is zero if the state is stale.
	Offline offline.Diagnosis `json:"offline,omitzero"`
	// Emptied and SetAside, which has directories by node, result from continuing without lost data.
	Emptied  []Emptied          `json:"emptied,omitempty"`
	SetAside map[int32][]string `json:"setAside,omitempty"`
	// SetAsideBytes lacks the nodes that do not know the size.
	SetAsideBytes map[int32]int64 `json:"setAsideBytes,omitempty"`
	// AutomaticRecovery is the latest one, or nil.
	AutomaticRecovery *AutomaticRecovery `json:"automaticRecovery,omitempty"`
	// VolumesAtRisk has the lasting directories that each node's explicit lost.data.policy=continue would give up.
	VolumesAtRisk map[int32][]string `json:"volumesAtRisk,omitempty"`
	// Waiting says what a cluster without a controller waits for, if voters have lost their data.
	Waiting string `json:"waiting,omitempty"`
}

// The values of Member.Broker and Member.Health.
const (
	Alive       = "alive"
	Fenced      = "fenced"
	Unreachable = "unreachable" // does not respond, and no controller has fenced it
	NoBroker    = "-"           // the node is only a controller

	Healthy   = "ok"
	Unhealthy = "unhealthy"

	Unknown = "unknown" // also a value of Member.Version
)

// Member is one node.
type Member struct {
	ID      int32  `json:"id"`
	Address string `json:"address"` // for clients; of a controller, the address of its listener
	Rack    string `json:"rack,omitempty"`
	Broker  string `json:"broker"` // Alive, Fenced, Unreachable, Unknown or NoBroker
	Voter   bool   `json:"voter"`
	// entries of the metadata log that the node lacks; -1 where it does not answer
	Lag      int64 `json:"lag"`
	Leads    int   `json:"leads"` // how many partitions it leads
	Replicas int   `json:"replicas"`

	Responds *bool  `json:"responds"`          // to the broker that was asked; nil if that is unknown
	Version  string `json:"version"`           // of Weir
	Health   string `json:"health"`            // Healthy, Unhealthy or Unknown
	Problem  string `json:"problem,omitempty"` // why it is unhealthy; includes why its /readyz fails
	Hung     bool   `json:"-"`                 // a disk is hung, so requests about its logs may not return
	notReady bool   // its /readyz fails
}

// Partition is a partition with fewer replicas in sync than it has.
type Partition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	ISR       []int32 `json:"isr"`
}

// Read reads the state of a cluster from the broker at an address (host:port), without TLS or a
// login.
func Read(ctx context.Context, address string) (*Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	return ReadFrom(ctx, plainConn{peer.NewConn(nc, "weir", response.MaxSize)})
}

// Requester sends requests to a broker. A *kgo.Broker is a Requester.
type Requester interface {
	Request(ctx context.Context, q kmsg.Request) (kmsg.Response, error)
}

// ReadFrom reads the state of a cluster from a broker.
func ReadFrom(ctx context.Context, b Requester) (*Cluster, error) {
	mq := kmsg.NewPtrMetadataRequest()
	mq.Version = 12
	meta, err := call[*kmsg.MetadataResponse](ctx, b, mq)
	if err != nil {
		return nil, err
	}
	s := &Cluster{Leader: -1}
	if err := s.ReadBrokers(ctx, b); err != nil {
		return nil, err
	}
	vq := kmsg.NewPtrApiVersionsRequest()
	vq.Version = 4
	vq.ClientSoftwareName = "weir"
	vq.ClientSoftwareVersion = "1"
	versions, err := call[*kmsg.ApiVersionsResponse](ctx, b, vq)
	if err != nil {
		return nil, err
	}
	s.findUnusedFeatures(versions)
	survey, err := s.readQuorum(ctx, b)
	if err != nil {
		return nil, err
	}
	// Only metadata that is read now is known to be current. The first response serves if there is no
	// controller, when the connection may be unusable.
	if !s.Stale {
		if meta, err = call[*kmsg.MetadataResponse](ctx, b, mq); err != nil {
			return nil, err
		}
		s.Offline = survey.completeOffline(offline.FromMetadata(meta))
	}
	s.addPartitions(meta)
	s.nameEmptied(meta)
	CompleteView(ctx, b, s)
	if err := s.readReassignments(ctx, b); err != nil && !isTimeout(err) {
		return nil, err
	}
	return s, nil
}

// Member returns a node. For an id that the cluster does not have, nothing is known.
func (s *Cluster) Member(id int32) Member {
	if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return s.Members[i]
	}
	return Member{ID: id, Broker: NoBroker, Lag: -1, Version: Unknown, Health: Unknown}
}

func (s *Cluster) findOrAddMember(id int32) *Member {
	i, found := slices.BinarySearchFunc(s.Members, id, func(m Member, id int32) int {
		return cmp.Compare(m.ID, id)
	})
	if !found {
		s.Members = slices.Insert(s.Members, i, s.Member(id))
	}
	return &s.Members[i]
}

// findUnusedFeatures finds the features that nobody has raised since an upgrade. The level of
// kraft.version is chosen with the controllers, and not by a release. Older versions of Weir also
// list features of their own, which the controller raises when it needs them.
func (s *Cluster) findUnusedFeatures(r *kmsg.ApiVersionsResponse) {
	levels := map[string]int16{}
	for _, f := range r.FinalizedFeatures {
		levels[f.Name] = f.MaxVersionLevel
	}
	for _, f := range r.SupportedFeatures {
		isRaisedByHand := f.Name != "kraft.version" && !strings.HasPrefix(f.Name, "weir.")
		if isRaisedByHand && levels[f.Name] < f.MaxVersion {
			s.Unused = append(s.Unused, f.Name)
		}
	}
}

// ReadBrokers adds the cluster's id and its registered brokers.
func (s *Cluster) ReadBrokers(ctx context.Context, b Requester) error {
	q := kmsg.NewPtrDescribeClusterRequest()
	q.Version = 2
	q.EndpointType = 1
	q.IncludeFencedBrokers = true
	r, err := call[*kmsg.DescribeClusterResponse](ctx, b, q)
	if err != nil {
		return err
	}
	if r.ErrorCode != 0 {
		return protocol.Code(r.ErrorCode)
	}
	s.ClusterID = r.ClusterID
	for _, b := range r.Brokers {
		s.AddBroker(b.NodeID, net.JoinHostPort(b.Host, fmt.Sprint(b.Port)), *cmp.Or(b.Rack, new("")), b.IsFenced)
	}
	return nil
}

// AddBroker adds a registered broker.
func (s *Cluster) AddBroker(id int32, address, rack string, fenced bool) {
	m := s.findOrAddMember(id)
	m.Address, m.Rack, m.Broker = address, rack, Alive
	if fenced {
		m.Broker = Fenced
	}
}

// addPartitions counts the partitions and their leaders, and lists the partitions that lack
// replicas.
func (s *Cluster) addPartitions(r *kmsg.MetadataResponse) {
	for _, t := range r.Topics {
		for _, p := range t.Partitions {
			p.Leader, p.ISR = s.Correct(p.Leader, p.ISR)
			if p.Leader >= 0 {
				s.findOrAddMember(p.Leader)
			}
			CountVisible(s, p.Leader, p.Replicas)
			row := Partition{*cmp.Or(t.Topic, new("")), p.Partition, p.Leader, p.Replicas, p.ISR}
			if row.isTroubled(0) {
				s.Troubled = append(s.Troubled, row)
			}
		}
	}
}

// CountVisible adds a partition to the counts of s and its members.
func CountVisible(s *Cluster, leader int32, replicas []int32) {
	s.Partitions++
	for i := range s.Members {
		if m := &s.Members[i]; slices.Contains(replicas, m.ID) {
			m.Replicas++
			if m.ID == leader {
				m.Leads++
			}
		}
	}
}

// readReassignments asks the controller which partitions are being reassigned.
func (s *Cluster) readReassignments(ctx context.Context, b Requester) error {
	if len(s.Troubled) == 0 || s.Stale {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	moves, err := call[*kmsg.ListPartitionReassignmentsResponse](ctx, b,
		kmsg.NewPtrListPartitionReassignmentsRequest())
	if err == nil {
		s.removeReassigned(moves)
	}
	return err
}

// removeReassigned removes partitions that only lack the replicas that a reassignment adds.
func (s *Cluster) removeReassigned(r *kmsg.ListPartitionReassignmentsResponse) {
	adding := map[string]map[int32]int{}
	for _, t := range r.Topics {
		adding[t.Topic] = map[int32]int{}
		for i := range t.Partitions {
			adding[t.Topic][t.Partitions[i].Partition] = len(t.Partitions[i].AddingReplicas)
		}
	}
	s.Troubled = slices.DeleteFunc(s.Troubled, func(p Partition) bool {
		return !p.isTroubled(adding[p.Topic][p.Partition])
	})
}

// readTimeout limits the time for all responses, if the caller has set no earlier deadline.
const readTimeout = 10 * time.Minute

func call[R kmsg.Response](ctx context.Context, b Requester, q kmsg.Request) (R, error) {
	var none R
	r, err := b.Request(ctx, q)
	if err != nil {
		return none, err
	}
	return r.(R), nil
}

// plainConn is a connection without TLS or a login.
type plainConn struct{ *peer.Conn }

// Request implements Requester.
func (c plainConn) Request(ctx context.Context, q kmsg.Request) (kmsg.Response, error) {
	deadline, _ := ctx.Deadline()
	body, err := c.Exchange(q, time.Until(deadline))
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	return peer.Read(q, body)
}
