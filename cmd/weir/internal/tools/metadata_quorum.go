package tools

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
	"weir/protocol"
)

// quorumTool is a run of kafka-metadata-quorum.
type quorumTool struct {
	Streams
	parser *flags.Parser
	*target
	status, replication, human    *flags.Argument
	addDry, removeDry, unregister *flags.Argument
	id, directory                 *flags.Argument
}

func newQuorumTool(s Streams) *quorumTool {
	p := flags.NewParser("kafka-metadata-quorum", "This tool shows and changes the metadata quorum.").
		ShowDefaults()
	t := &quorumTool{Streams: s, parser: p, target: newTarget(p, true)}
	d := p.Command("describe", "Show the quorum.")
	t.status = d.Option("--status").Switch().Help("Show a summary.")
	t.replication = d.Option("--replication").Switch().Help("Show each node's replication progress and lag.")
	t.human = d.Option("--human-readable").Switch().Help("With --replication: show how long ago things were.")
	const dry = "Print what would be done, but do not do it."
	t.addDry = p.Command("add-controller", "Make the controller of --command-config a voter.").Option("--dry-run").
		Switch().Help(dry)
	r := p.Command("remove-controller", "Remove a controller from the voters.")
	t.id = r.Option("--controller-id", "-i").Integer().Required().Help("The id of the controller.")
	t.directory = r.Option("--controller-directory-id", "-d").Required().Help("The id of its metadata directory.")
	t.removeDry = r.Option("--dry-run").Switch().Help(dry)
	t.unregister = r.Option("--unregister").Switch().Help("Also unregister the controller.")
	return t
}

func runMetadataQuorum(ctx context.Context, args []string, s Streams) int {
	t := newQuorumTool(s)
	if code, done := t.parser.Run(args, s.Out, s.Err); done {
		return code
	}
	return s.ended(t.act(ctx))
}

func (t *quorumTool) act(ctx context.Context) error {
	if t.config.Given() {
		if _, err := os.Stat(t.config.Text()); errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("Properties file %s does not exist.", t.config.Text())
		}
	}
	p, err := loadClient(t.config.Text())
	if err != nil {
		return err
	}
	c, err := t.target.connect(t.Streams, p)
	if err != nil {
		return err
	}
	defer c.Close()
	switch t.parser.Chosen() {
	case "describe":
		return t.describe(ctx, c)
	case "add-controller":
		if !t.config.Given() {
			return errors.New("You must supply the configuration file of the controller you are adding when using " +
				"add-controller.")
		}
		return t.addController(ctx, c, p)
	}
	return t.removeController(ctx, c)
}

func (t *quorumTool) describe(ctx context.Context, c *client.Client) error {
	switch {
	case t.status.Given() && t.replication.Given():
		return errors.New("Only one of --status or --replication should be specified with describe sub-command")
	case t.status.Given() && t.human.Given():
		return errors.New("The option --human-readable is only supported along with --replication")
	case !t.status.Given() && !t.replication.Given():
		return errors.New("One of --status or --replication must be specified with describe sub-command")
	}
	id := ""
	if t.status.Given() {
		cluster, err := c.DescribeCluster(ctx, false)
		if err != nil {
			return client.Execution(err)
		}
		id = cluster.ClusterID
	}
	resp, err := describeQuorum(ctx, c)
	if err != nil {
		return client.Execution(err)
	}
	q := &quorum{nodes: resp.Nodes, QuorumPartition: &resp.Topics[0].Partitions[0]}
	for i, v := range q.CurrentVoters {
		if v.ReplicaID == q.LeaderID {
			q.leader = &q.CurrentVoters[i]
		}
	}
	if q.leader == nil {
		return errors.New("No value present") // Kafka's message
	}
	if t.status.Given() {
		t.printStatus(id, q)
		return nil
	}
	return t.printReplication(q)
}

// describeQuorum returns a response that has one partition.
func describeQuorum(ctx context.Context, c *client.Client) (*kmsg.DescribeQuorumResponse, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	topic := kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic = "__cluster_metadata"
	topic.Partitions = append(topic.Partitions, kmsg.NewDescribeQuorumRequestTopicPartition())
	req.Topics = append(req.Topics, topic)
	answer, err := c.Manage(ctx, "describeMetadataQuorum", req)
	if err != nil {
		return nil, err
	}
	resp := answer.(*kmsg.DescribeQuorumResponse)
	if err := client.Failure(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, errors.New("DescribeMetadataQuorum received a response without the metadata partition")
	}
	p := resp.Topics[0].Partitions[0]
	return resp, client.Failure(p.ErrorCode, p.ErrorMessage)
}

// QuorumPartition shortens the name of kmsg.
type QuorumPartition = kmsg.DescribeQuorumResponseTopicPartition

type quorumReplica = kmsg.DescribeQuorumResponseTopicPartitionReplicaState

// quorum is the state of the metadata log.
type quorum struct {
	*QuorumPartition
	nodes  []kmsg.DescribeQuorumResponseNode
	leader *quorumReplica
}

func (t *quorumTool) printStatus(cluster string, q *quorum) {
	slowest := &q.CurrentVoters[0]
	for i := range q.CurrentVoters {
		if v := &q.CurrentVoters[i]; v.LogEndOffset < slowest.LogEndOffset {
			slowest = v
		}
	}
	late := int64(-1)
	switch {
	case slowest == q.leader:
		late = 0
	case q.leader.LastCaughtUpTimestamp >= 0 && slowest.LastCaughtUpTimestamp >= 0:
		late = q.leader.LastCaughtUpTimestamp - slowest.LastCaughtUpTimestamp
	}
	fmt.Fprintf(t.Out, "ClusterId:              %s\nLeaderId:               %d\nLeaderEpoch:            %d\n"+
		"HighWatermark:          %d\n"+
		"MaxFollowerLag:         %d\nMaxFollowerLagTimeMs:   %d\nCurrentVoters:          %s\n"+
		"CurrentObservers:       %s\n",
		cluster, q.LeaderID, q.LeaderEpoch, q.HighWatermark, q.leader.LogEndOffset-slowest.LogEndOffset, late,
		q.describe(q.CurrentVoters), q.describe(q.Observers))
}

// describe prints nodes with their directories and addresses.
func (q *quorum) describe(replicas []quorumReplica) string {
	all := make([]string, len(replicas))
	for i, r := range replicas {
		all[i] = fmt.Sprintf(`{"id": %d`, r.ReplicaID)
		if id := protocol.UUID(r.ReplicaDirectoryID); id != (protocol.UUID{}) {
			all[i] += fmt.Sprintf(`, "directoryId": "%s"`, id)
		}
		var endpoints []string
		for _, n := range q.nodes {
			for _, l := range n.Listeners {
				if n.NodeID == r.ReplicaID {
					endpoints = append(endpoints, `"`+endpoint(l.Name, l.Host, l.Port)+`"`)
				}
			}
		}
		if len(endpoints) > 0 {
			all[i] += `, "endpoints": [` + strings.Join(endpoints, ", ") + "]"
		}
		all[i] += "}"
	}
	return "[" + strings.Join(all, ", ") + "]"
}

func endpoint(listener, host string, port uint16) string {
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return fmt.Sprintf("%s://%s:%d", listener, host, port)
}

func (t *quorumTool) printReplication(q *quorum) error {
	now := time.Now().UnixMilli()
	var rows [][]string
	add := func(replica *quorumReplica, status string) error {
		fetched, err := t.moment(now, replica.LastFetchTimestamp, "last fetch")
		if err != nil {
			return err
		}
		caughtUp, err := t.moment(now, replica.LastCaughtUpTimestamp, "last caught up")
		rows = append(rows, []string{
			strconv.Itoa(int(replica.ReplicaID)), protocol.UUID(replica.ReplicaDirectoryID).String(),
			strconv.FormatInt(replica.LogEndOffset, 10),
			strconv.FormatInt(q.leader.LogEndOffset-replica.LogEndOffset, 10), fetched, caughtUp, status,
		})
		return err
	}
	err := add(q.leader, "Leader")
	for i := range q.CurrentVoters {
		if state := &q.CurrentVoters[i]; state != q.leader {
			err = first(err, add(state, "Follower"))
		}
	}
	for i := range q.Observers {
		err = first(err, add(&q.Observers[i], "Observer"))
	}
	if err != nil {
		return err
	}
	t.printTable([]string{"NodeId", "DirectoryId", "LogEndOffset", "Lag", "LastFetchTimestamp", "LastCaughtUpTimestamp",
		"Status"}, rows)
	return nil
}

// moment prints a timestamp, or how long ago it was.
func (t *quorumTool) moment(now, timestamp int64, name string) (string, error) {
	switch {
	case timestamp < 0:
		return "-1", nil
	case !t.human.Given():
		return strconv.FormatInt(timestamp, 10), nil
	case timestamp == 0 || timestamp > now:
		return "", fmt.Errorf("Error while computing relative time, possible drift in system clock.\n"+
			"Current timestamp is %d, %s timestamp is %d", now, name, timestamp)
	}
	return fmt.Sprintf("%d ms ago", now-timestamp), nil
}
