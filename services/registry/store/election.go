package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The registries of a cluster are members of a consumer group with a protocol of its own, which is
// that of Confluent's registry. Each member says how to reach it. The member that balances the
// group chooses the leader, and the assignment of every member names that leader.
const (
	groupProtocol = "sr"
	balancerName  = "v0"
	// maxSilence is how long a registry leads without a heartbeat that the cluster has answered. It
	// is shorter than the session, so that the old leader stops before the others elect a new one.
	maxSilence     = 7 * time.Second
	sessionTimeout = 10 * time.Second
	heartbeatEvery = time.Second
	leaveWithin    = 2 * time.Second
)

// identity is how a registry describes itself to the others.
type identity struct {
	Version  int    `json:"version"`
	Host     string `json:"host"`
	Port     int    `json:"port"`
	Eligible bool   `json:"master_eligibility"`
	Scheme   string `json:"scheme"`
	Leads    bool   `json:"leader,omitempty"` // Confluent 5.5 fails if it gets this member
}

func (i *identity) address() string {
	return i.Scheme + "://" + net.JoinHostPort(i.Host, strconv.Itoa(i.Port))
}

// assignment is what the balancing member tells each member.
type assignment struct {
	Version  int       `json:"version"`
	Error    int       `json:"error"`
	Leader   string    `json:"master,omitempty"` // its member id
	Identity *identity `json:"master_identity,omitempty"`
}

var errDuplicateAddress = errors.New("two registries have the same address: give each a unique host.name")

// duplicateAddress is the error of an assignment if two registries have the same address.
const duplicateAddress = 1

// election is this registry's membership in the group.
type election struct {
	client *kgo.Client
	cancel context.CancelFunc // ends the requests of client
	own    identity

	mu      sync.Mutex
	leader  string // the address of the leader, "" while nobody knows it
	trouble error  // why there is no leader
	term    int    // counts assignments

	heartbeat time.Time
	change    chan struct{} // closed when there is a new assignment
}

func joinElection(c *Config) (*election, error) {
	address, err := url.Parse(c.Address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.Atoi(address.Port())
	if err != nil {
		return nil, fmt.Errorf("the address %s of the schema registry has no port", c.Address)
	}
	e := &election{
		own: identity{
			Version:  1,
			Host:     address.Hostname(),
			Port:     port,
			Eligible: !c.Follows,
			Scheme:   address.Scheme,
		},
		change: make(chan struct{}),
	}
	ctx, cancel := context.WithCancel(context.Background())
	e.cancel = cancel
	e.client, err = kgo.NewClient(append(append([]kgo.Opt{}, c.Client...),
		kgo.WithContext(ctx),
		kgo.ConsumerGroup(c.Group),
		// A registry that was killed and started again takes the place of its former process.
		// Otherwise, the group would have two members with one address until the session ends.
		kgo.InstanceID(e.own.address()),
		kgo.ConsumeTopics(c.Topic), // a client must name a topic, but gets no partitions
		kgo.GroupProtocol(groupProtocol),
		kgo.Balancers(e),
		kgo.DisableAutoCommit(),
		kgo.SessionTimeout(sessionTimeout),
		kgo.HeartbeatInterval(heartbeatEvery),
		kgo.OnPartitionsRevoked(func(context.Context, *kgo.Client, map[string][]int32) {
			e.forgetLeader()
		}),
		kgo.OnPartitionsLost(func(context.Context, *kgo.Client, map[string][]int32) {
			e.forgetLeader()
		}),
		kgo.WithHooks(heartbeats{e}, groupErrors{e}),
	)...)
	return e, err
}

// leave leaves the group, so that the others elect a new leader at once. The client itself does not
// do that for a member with an instance id.
func (e *election) leave(group string) {
	ctx, cancel := context.WithTimeout(context.Background(), leaveWithin)
	defer cancel()
	request := kadm.LeaveGroup(group).Reason("the registry is shutting down").InstanceIDs(e.own.address())
	// After an error, the group notices the end of the session.
	_, _ = kadm.NewClient(e.client).LeaveGroup(ctx, request)
	e.cancel() // otherwise Close waits for a pending JoinGroup
	e.client.Close()
}

// groupErrors notes why this registry has lost its membership.
type groupErrors struct{ e *election }

// OnGroupManageError implements kgo.HookGroupManageError.
func (g groupErrors) OnGroupManageError(err error) {
	if errors.Is(err, kerr.FencedInstanceID) {
		g.e.setLeader("", errDuplicateAddress)
	}
}

// heartbeats notes when the cluster answers a heartbeat.
type heartbeats struct{ e *election }

const (
	keyHeartbeat = 12
	keySyncGroup = 14
)

// OnBrokerE2E implements kgo.HookBrokerE2E.
func (h heartbeats) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e2e kgo.BrokerE2E) {
	if (key == keyHeartbeat || key == keySyncGroup) && e2e.Err() == nil {
		sent := time.Now().Add(-e2e.DurationE2E())
		h.e.mu.Lock()
		defer h.e.mu.Unlock()
		h.e.heartbeat = sent
	}
}

// leads reports whether this registry is the leader, and since which assignment.
func (e *election) leads() (term int, leads bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.term, e.leader == e.own.address() && time.Since(e.heartbeat) < maxSilence
}

// awaitLeader returns the address of the leader. During an election, it waits for the result.
func (e *election) awaitLeader(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()
	for {
		e.mu.Lock()
		leader := e.leader
		trouble := e.trouble
		change := e.change
		e.mu.Unlock()
		if leader != "" || trouble != nil {
			return leader, trouble
		}
		select {
		case <-change:
		case <-ctx.Done():
			return "", errors.New("the registries have not elected a leader")
		}
	}
}

func (e *election) forgetLeader() { e.setLeader("", nil) }

func (e *election) setLeader(leader string, trouble error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.leader = leader
	e.trouble = trouble
	e.term++
	close(e.change)
	e.change = make(chan struct{})
}

// ProtocolName implements kgo.GroupBalancer.
func (e *election) ProtocolName() string { return balancerName }

// IsCooperative implements kgo.GroupBalancer.
func (e *election) IsCooperative() bool { return false }

// JoinGroupMetadata implements kgo.GroupBalancer.
func (e *election) JoinGroupMetadata([]string, map[string][]int32, int32) []byte {
	return encodeJSON(e.own)
}

// ParseSyncAssignment implements kgo.GroupBalancer. A registry gets a leader instead of partitions.
func (e *election) ParseSyncAssignment(text []byte) (map[string][]int32, error) {
	var a assignment
	if err := json.Unmarshal(text, &a); err != nil {
		return nil, fmt.Errorf("the assignment of the schema registry: %w", err)
	}
	switch {
	case a.Error == duplicateAddress:
		e.setLeader("", errDuplicateAddress)
	case a.Identity == nil:
		e.setLeader("", errors.New("no registry is eligible to be the leader"))
	default:
		e.setLeader(a.Identity.address(), nil)
	}
	return nil, nil
}

// MemberBalancer implements kgo.GroupBalancer.
func (e *election) MemberBalancer(
	members []kmsg.JoinGroupResponseMember,
) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	b := &balancer{}
	for _, m := range members {
		c := candidate{member: m.MemberID}
		if err := json.Unmarshal(m.ProtocolMetadata, &c.identity); err != nil {
			return nil, nil, fmt.Errorf("member %s of the group is not a schema registry: %w",
				m.MemberID, err)
		}
		*b = append(*b, c)
	}
	return b, nil, nil
}

type candidate struct {
	identity
	member string
}

// balancer chooses the leader among the members of the group.
type balancer []candidate

// Balance implements kgo.GroupMemberBalancer.
func (b *balancer) Balance(map[string]int32) kgo.IntoSyncAssignment { return b }

// IntoSyncAssignment implements kgo.IntoSyncAssignment.
func (b *balancer) IntoSyncAssignment() []kmsg.SyncGroupRequestGroupAssignment {
	text := encodeJSON(b.choose())
	var all []kmsg.SyncGroupRequestGroupAssignment
	for _, c := range *b {
		a := kmsg.NewSyncGroupRequestGroupAssignment()
		a.MemberID = c.member
		a.MemberAssignment = text
		all = append(all, a)
	}
	return all
}

// choose returns the assignment for all members: the eligible member with the lowest address leads,
// as in Confluent's registry.
func (b *balancer) choose() assignment {
	sorted := slices.Clone(*b)
	slices.SortFunc(sorted, func(x, y candidate) int {
		return cmp.Compare(x.address(), y.address())
	})
	for i := range sorted[1:] {
		if sorted[i].address() == sorted[i+1].address() {
			return assignment{Version: 1, Error: duplicateAddress}
		}
	}
	for _, c := range sorted {
		if c.Eligible {
			return assignment{Version: 1, Leader: c.member, Identity: &c.identity}
		}
	}
	return assignment{Version: 1}
}

func encodeJSON(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil { // the values have only strings, numbers and booleans
		panic("registry: " + err.Error())
	}
	return text
}
