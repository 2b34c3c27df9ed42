package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/internal/report/reach"
	"weir/internal/report/tagged"
	"weir/protocol"
)

// MaxRecordsPerUserOp limits the records that one user request may cause, and the partitions that
// it may create. Requests over the limit get POLICY_VIOLATION. As in Kafka, a new topic needs one
// record more than it has partitions, so a topic can be created with at most 9,999 partitions.
const MaxRecordsPerUserOp = 10_000

// Rand returns uniformly distributed bits for topic ids and replica placement. Seed it from the
// operating system outside of tests.
type Rand interface{ Uint64() uint64 }

// Config holds the settings of a controller that are not part of the metadata.
type Config struct {
	NodeID                   int32
	NumPartitions            int32 // num.partitions
	DefaultReplicationFactor int16 // default.replication.factor
	SessionTimeoutMs         int64 // broker.session.timeout.ms
	DeleteTopics             bool  // delete.topic.enable
	ContinuesKafka           bool  // the node has started on Kafka's data
	// Static holds the settings that this node was started with. Topics inherit them. Nil means all
	// defaults.
	Static *config.Static
}

// ConfigOf returns the controller's part of a node's settings.
func ConfigOf(s *config.Static) Config {
	return Config{
		NodeID:                   s.NodeID(),
		NumPartitions:            int32(s.Int("num.partitions")),
		DefaultReplicationFactor: int16(s.Int("default.replication.factor")),
		SessionTimeoutMs:         s.Int64("broker.session.timeout.ms"),
		DeleteTopics:             s.Bool("delete.topic.enable"),
		Static:                   s,
	}
}

// Controller decides requests while its node leads the quorum. Everything durable is in the Image
// that each call receives. The controller itself keeps only broker sessions, quota usage and planned
// moves, which a new leader starts afresh. It is not safe for concurrent use.
type Controller struct {
	cfg         Config
	sessions    map[int32]*session
	sick        reports
	handovers   map[PartitionID]reach.Backoff
	reportWaits reportWaits
	lossWaits   reportWaits
	upkeep      upkeep
	balancer    balancer
	mutations   mutations
	reason      string             // of the current decision, see because
	planned     bool               // the current decision starts moves of the balancer
	emptied     []EmptiedPartition // by the current decision
}

// New returns the controller for a node that has just become the leader. The first call starts a
// new session for every unfenced broker.
func New(cfg Config) *Controller {
	return &Controller{
		cfg:       cfg,
		sessions:  map[int32]*session{},
		sick:      reports{},
		handovers: map[PartitionID]reach.Backoff{},
		mutations: newMutations(cfg.Static),
	}
}

// Input holds everything that a decision depends on.
type Input struct {
	NowMs int64 // Unix milliseconds
	// SteadyMs is a time for sessions and periodic work, which must not end early or late when the
	// system clock is set: see package steady.
	SteadyMs int64
	Rand     Rand
	Image    *Image // includes every batch decided before, committed or not
	// Request is of a type that Handles names, in a version that Kafka serves, or a ClientRequest
	// around one. The controller keeps no reference to it, so its strings may alias a buffer.
	Request kmsg.Request
	// IsNode reports whether the metadata quorum has a node with an id, with or without a vote. Nil
	// means that only registered brokers exist.
	IsNode func(id int32) bool

	sick      reports
	links     links
	allowance *allowance // of the client that sent the request
	user      string     // the principal that sent the request; "" if not known
	ofClient  bool       // the request is not from a broker itself
}

// Handles reports whether Handle supports an API key.
func Handles(key int16) bool {
	switch key {
	case 19, 20, 30, 31, 33, 37, 38, 39, 40, 43, 44, 45, 46, 49, 51, 56, 57, 62, 63, 64, 67, 73:
		return true
	}
	return false
}

// Handle decides a request. It returns the response to send once the records are committed (see
// Complete), and the records, which are one atomic batch. There are no records if nothing changes.
// Errors for the client are in the response.
//
// The caller checks authorization, and that only a broker itself changes its settings.
func (c *Controller) Handle(in Input) (resp kmsg.Response, records []Record) {
	c.trackSessions(in.Image, in.SteadyMs)
	in.sick, in.links = c.sick, c.links(in.Image)
	switch q := in.Request.(type) {
	case *ClientRequest:
		in.Request = q.Request
		in.user = q.Client.User
		in.ofClient = true
		in.allowance = c.mutations.allowanceOf(in.Image, &q.Client, in.SteadyMs)
		resp, records = c.Handle(in)
		in.allowance.setThrottle(resp)
		return resp, records
	case *ResetRequest:
		return c.resetCluster(in, q)
	}
	resp, records = c.decide(in)
	return resp, c.keepContinuity(in.Image, records)
}

func (c *Controller) decide(in Input) (resp kmsg.Response, records []Record) {
	switch q := in.Request.(type) {
	case *BranchRequest:
		return c.createBranch(in, q)
	case *kmsg.CreateTopicsRequest:
		if followed := followedTopics(q); len(followed) > 0 && !in.ofClient {
			r, records := c.followTopics(in, followed)
			return r, records
		}
		resp, records = c.createTopics(in, q)
		return resp, markPlaced(in.Image, assignedTopics(q), records)
	case *kmsg.DeleteTopicsRequest:
		return c.deleteTopics(in, q)
	case *kmsg.CreatePartitionsRequest:
		resp, records = c.createPartitions(in, q)
		return resp, markPlaced(in.Image, assignedTopics(q), records)
	case *kmsg.AlterConfigsRequest:
		return c.alterConfigs(in, q)
	case *kmsg.IncrementalAlterConfigsRequest:
		if records := caughtUpRecords(q); records != nil && !in.ofClient {
			return q.ResponseKind(), records
		}
		return c.incrementalAlterConfigs(in, q)
	case *kmsg.ElectLeadersRequest:
		return c.electLeaders(in, q)
	case *kmsg.AlterPartitionAssignmentsRequest:
		return c.reassign(in, q)
	case *kmsg.ListPartitionReassignmentsRequest:
		return c.listReassignments(in, q), nil
	case *kmsg.AlterClientQuotasRequest:
		return alterClientQuotas(in.Image, q)
	case *kmsg.AlterPartitionRequest:
		if reports, _ := tagged.JSON[[]EndReport](&q.UnknownTags, protocol.RecoveryTag); reports != nil {
			return q.ResponseKind(), storeEnds(in.Image, *reports)
		}
		return c.alterPartition(in, q)
	case *kmsg.UpdateFeaturesRequest:
		return c.updateFeatures(in, q)
	case *kmsg.BrokerRegistrationRequest:
		return c.registerBroker(in, q)
	case *kmsg.BrokerHeartbeatRequest:
		return c.handleHeartbeat(in, q)
	case *kmsg.UnregisterBrokerRequest:
		return c.unregisterBroker(in, q)
	case *kmsg.AllocateProducerIDsRequest:
		return c.allocateProducerIDs(in, q)
	case *kmsg.AssignReplicasToDirsRequest:
		return c.assignDirs(in, q)
	}
	return handleSecurity(in, tokensOf(c.cfg.Static))
}

// handleSecurity decides requests about users and their permissions.
func handleSecurity(in Input, t *tokens) (resp kmsg.Response, records []Record) {
	switch q := in.Request.(type) {
	case *kmsg.CreateACLsRequest:
		return createACLs(in, q)
	case *kmsg.DeleteACLsRequest:
		return deleteACLs(in, q)
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		return alterSCRAM(in, q)
	case *kmsg.CreateDelegationTokenRequest:
		return t.createToken(in, q)
	case *kmsg.RenewDelegationTokenRequest:
		return t.renewToken(in, q)
	case *kmsg.ExpireDelegationTokenRequest:
		return t.expireToken(in, q)
	}
	return nil, nil
}

// clone returns a copy of a string that does not alias the request's buffer.
func clone(s string) string { return string([]byte(s)) }

// none is the error code of success.
const none = int16(protocol.None)
