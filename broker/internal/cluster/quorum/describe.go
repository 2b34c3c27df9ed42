package quorum

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/controller/raft"
	"weir/internal/report/status"
	"weir/protocol"
)

// nodeStatus is a node's report about its copy of the metadata. It is sent as JSON.
type nodeStatus struct {
	Directory string // the id of the directory that holds the metadata
	End       int64  // the last entry of the node's log
	Applied   int64
	// Led is set if the node is the active controller, or hears from it.
	Led bool `json:",omitempty"`
	// Prompt is set if the node's disks respond quickly, and Sick if one is hung or full.
	Prompt bool `json:",omitempty"`
	Sick   bool `json:",omitempty"`
	// Stalled is set if a disk is hung, and the node cannot store metadata.
	Stalled bool `json:",omitempty"`
	// Controllers are the node's controller listeners, with their advertised addresses.
	Controllers []controller.Endpoint `json:",omitempty"`
	// Reached has the results of the probes that the question asks for.
	Reached map[int32]bool `json:",omitempty"`
	// Details is set if the question asks for it.
	Details *nodeDetails `json:",omitempty"`
}

// statusTimeout limits the time that the leader waits for the status of the nodes.
const statusTimeout = 500 * time.Millisecond

// localStatus returns this node's report about its copy of the metadata.
func (q *Quorum) localStatus() nodeStatus {
	leader, _ := q.cfg.Node.LeaderAddress()
	st := nodeStatus{
		Led:       leader >= 0,
		Prompt:    q.cfg.Disks.Prompt(),
		Sick:      q.cfg.Disks.Sick(),
		Stalled:   q.cfg.Disks.Hung() && q.hasSickMetadataDisk(),
		Directory: q.cfg.Directory.String(),
		End:       q.cfg.Node.LastIndex(),
		Applied:   q.cfg.Node.AppliedIndex(),
	}
	for _, e := range q.cfg.Endpoints {
		if e.Controller {
			st.Controllers = append(st.Controllers, controller.Endpoint{
				Name: e.Name,
				Host: e.AdvertisedHost,
				Port: e.AdvertisedPort,
			})
		}
	}
	return st
}

// readStatuses asks all nodes for their status at the same time. A node that does not answer is
// missing in the result.
func (q *Quorum) readStatuses(ctx context.Context, servers []raft.Server) map[int32]nodeStatus {
	out := map[int32]nodeStatus{q.cfg.NodeID: q.localStatus()}
	others := slices.DeleteFunc(slices.Clone(servers), func(s raft.Server) bool {
		return s.ID == q.cfg.NodeID
	})
	for _, r := range q.askStatuses(ctx, statusTimeout, others) {
		if r.err == nil {
			out[r.ID] = r.nodeStatus
		}
	}
	return out
}

// Decides reports whether Decide answers requests with an API key.
func Decides(key int16) bool {
	switch kmsg.Key(key) {
	case kmsg.DescribeQuorum, kmsg.AddRaftVoter, kmsg.RemoveRaftVoter, kmsg.UnregisterController:
		return true
	}
	return false
}

// Decide answers the requests about the quorum itself. Nodes other than the active controller
// return NOT_CONTROLLER.
func (q *Quorum) Decide(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if !q.cfg.Node.Serving() {
		return nil, protocol.NotController
	}
	switch r := req.(type) {
	case *kmsg.DescribeQuorumRequest:
		return q.describeQuorum(ctx, r), nil
	case *kmsg.AddRaftVoterRequest:
		resp := r.ResponseKind().(*kmsg.AddRaftVoterResponse)
		resp.ErrorCode, resp.ErrorMessage = q.changeVoters(ctx, r.ClusterID, r.VoterID,
			r.VoterDirectoryID, q.addVoter)
		return resp, nil
	case *kmsg.RemoveRaftVoterRequest:
		resp := r.ResponseKind().(*kmsg.RemoveRaftVoterResponse)
		resp.ErrorCode, resp.ErrorMessage = q.changeVoters(ctx, r.ClusterID, r.VoterID,
			r.VoterDirectoryID, q.removeVoter)
		return resp, nil
	case *kmsg.UnregisterControllerRequest:
		return q.unregisterController(ctx, r)
	}
	return nil, fmt.Errorf("the quorum does not handle %T", req)
}

// describeQuorum answers DescribeQuorum. It asks all nodes how much of the metadata they have.
func (q *Quorum) describeQuorum(ctx context.Context, r *kmsg.DescribeQuorumRequest) kmsg.Response {
	resp := r.ResponseKind().(*kmsg.DescribeQuorumResponse)
	resp.ErrorMessage = new(string) // "", not null, as in Kafka
	node := q.cfg.Node
	servers := node.Servers()
	var known map[int32]nodeStatus
	var leader nodeLeader
	if status.WantsSurvey(r) {
		known = q.readDetails(ctx, servers)
		leader = q.findLeader(known)
		q.surveyOf(ctx, known).AddTo(resp)
	} else {
		known = q.readStatuses(ctx, servers)
		_, term, _ := node.Leader()
		leader = nodeLeader{q.cfg.NodeID, term, node.CommitIndex()}
	}
	now := q.cfg.Now().UnixMilli()
	p := kmsg.NewDescribeQuorumResponseTopicPartition()
	p.ErrorMessage = new(string)
	p.LeaderID = leader.id
	p.LeaderEpoch = leader.term
	p.HighWatermark = leader.committed + 1
	for _, s := range servers {
		replica := kmsg.NewDescribeQuorumResponseTopicPartitionReplicaState()
		replica.ReplicaID = s.ID
		replica.LogEndOffset = -1
		if st, ok := known[s.ID]; ok {
			// Kafka's end offset is that of the next entry.
			replica.LogEndOffset = st.End + 1
			replica.LastFetchTimestamp = now
			if st.End >= leader.committed {
				replica.LastCaughtUpTimestamp = now
			}
			// As in Kafka, the voters of controller.quorum.voters have no directory ids.
			if id, err := protocol.ParseUUID(st.Directory); err == nil &&
				(!s.Voter || len(q.cfg.Settings.Voters()) == 0) {
				replica.ReplicaDirectoryID = id
			}
		}
		if !s.Voter {
			p.Observers = append(p.Observers, replica)
			continue
		}
		p.CurrentVoters = append(p.CurrentVoters, replica)
		n := kmsg.NewDescribeQuorumResponseNode()
		n.NodeID = s.ID
		if host, port, err := splitAddress(s.Address); err == nil {
			n.Listeners = []kmsg.DescribeQuorumResponseNodeListener{{
				Name: q.cfg.Calls.Listener(),
				Host: host,
				Port: port,
			}}
		}
		resp.Nodes = append(resp.Nodes, n)
	}
	topic := kmsg.NewDescribeQuorumResponseTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = []kmsg.DescribeQuorumResponseTopicPartition{p}
	resp.Topics = []kmsg.DescribeQuorumResponseTopic{topic}
	return resp
}

// Controllers returns the voters, with the addresses at which clients reach them on a controller
// listener. For a node that does not answer, it returns the address that the other nodes use.
func (q *Quorum) Controllers(ctx context.Context, listener string) []protocol.NodeEndpoint {
	var out []protocol.NodeEndpoint
	servers := slices.DeleteFunc(q.cfg.Node.Servers(), func(s raft.Server) bool { return !s.Voter })
	known := q.readStatuses(ctx, servers)
	for _, s := range servers {
		at := known[s.ID].Controllers
		if i := slices.IndexFunc(at, func(e controller.Endpoint) bool {
			return e.Name == listener
		}); i >= 0 {
			out = append(out, protocol.NodeEndpoint{ID: s.ID, Host: at[i].Host, Port: at[i].Port})
			continue
		}
		address := q.cfg.Nodes.Address(s.ID)
		if s.ID == q.cfg.NodeID {
			address = q.cfg.Calls.Address()
		}
		if host, port, err := splitAddress(address); err == nil {
			out = append(out, protocol.NodeEndpoint{ID: s.ID, Host: host, Port: int32(port)})
		}
	}
	return out
}

func splitAddress(address string) (string, uint16, error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	return host, uint16(port), err
}
