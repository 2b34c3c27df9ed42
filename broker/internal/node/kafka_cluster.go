package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/remote/kafkadata"
	"weir/membership/stream"
)

// kafkaQuestion is the question of an rpc.KafkaData. The response is a kafkadata.Report.
type kafkaQuestion struct {
	Metadata bool `json:"metadata"` // whether the answer has Kafka's metadata, too
	// Own is what the caller has, if it is no controller. The controllers do not know its address.
	Own *kafkadata.Report `json:"own,omitempty"`
}

// kafkaHandlers answers other nodes that found a cluster, and need to know whether this node has
// data of Kafka. The answer is that of the start: the nodes must decide about the same data.
func (cl *cluster) kafkaHandlers() map[rpc.Kind]rpc.Handler {
	config := cl.storage.kafkaConfig()
	report := kafkadata.ReportOf(cl.storage.kafka, &config)
	metadata := cl.storage.kafka.EncodedMetadata()
	return map[rpc.Kind]rpc.Handler{
		rpc.KafkaData: func(dst, question []byte, _ stream.Identity) ([]byte, error) {
			var q kafkaQuestion
			if err := json.Unmarshal(question, &q); err != nil {
				return nil, err
			}
			answer := *report
			switch {
			case q.Own != nil:
				cl.kafkaReports.addReport(q.Own)
				answer = kafkadata.Report{Node: report.Node}
			case q.Metadata:
				answer = kafkadata.Report{Node: report.Node, Metadata: metadata}
			}
			text, err := json.Marshal(&answer)
			return append(dst, text...), err
		},
	}
}

// agreement finds out, with the other founders of a cluster, whether it continues data of Kafka.
type agreement struct {
	cluster *cluster
	config  kafkadata.Config
	own     *kafkadata.Report
	answers map[string]*kafkadata.Report // by address
	errs    map[string]error
	// absent are the brokers that had not reported when there were so many reports.
	absent  kafkadata.MissingBrokers
	reports int
}

const (
	agreementPause = 100 * time.Millisecond
	// agreementNote is the time between two log lines about nodes that do not answer.
	agreementNote = 10 * time.Second
)

// agreeOnKafka prepares the founding of a cluster of several nodes. If one of them has data of
// Kafka, it returns when all of them have told what they have. Otherwise, most of them are enough.
func (cl *cluster) agreeOnKafka(ctx context.Context) error {
	x := agreement{
		cluster: cl,
		config:  cl.storage.kafkaConfig(),
		answers: map[string]*kafkadata.Report{},
	}
	x.own = kafkadata.ReportOf(cl.storage.kafka, &x.config)
	noted := cl.cfg.Now()
	for {
		x.askNodes(ctx, cl.seeds())
		// A late lookup can reveal that a seed is this node, which must not count twice.
		seeds := cl.seeds()
		maps.DeleteFunc(x.answers, func(address string, r *kafkadata.Report) bool {
			return r.Node == x.own.Node && !slices.Contains(seeds, address)
		})
		done, err := x.decide(ctx, seeds)
		if done || err != nil {
			return err
		}
		if now := cl.cfg.Now(); now.Sub(noted) > agreementNote {
			noted = now
			cl.log.Info("waiting for the other nodes before bootstrapping the cluster", "missing", x.missing(),
				"hint", x.hint())
		}
		select {
		case <-time.After(agreementPause):
		case <-ctx.Done():
			return fmt.Errorf("no response from %s; %s: %w", x.missing(), x.hint(), context.Cause(ctx))
		}
	}
}

// hint says what ends the wait.
func (x *agreement) hint() string {
	if !x.own.HasData() && x.absent == nil {
		return "start the other nodes"
	}
	return allNodesHint + ". If the data of a node is lost, start with kafka.data.lost=ID"
}

// allNodesHint is for a node with Kafka's data that waits for others. They may still run Kafka.
const allNodesHint = "the cluster has Apache Kafka data and cannot migrate one node at a time: stop Kafka on " +
	"all nodes, then start Weir on all of them"

// askNodes asks the nodes that have not answered yet.
func (x *agreement) askNodes(ctx context.Context, seeds []string) {
	x.errs = map[string]error{}
	for _, address := range seeds {
		if x.answers[address] != nil {
			continue
		}
		var r kafkadata.Report
		if err := x.cluster.calls.Call(ctx, address, rpc.KafkaData, kafkaQuestion{}, &r); err != nil {
			x.errs[address] = err
			continue
		}
		x.answers[address] = &r
	}
}

// missing describes the nodes that have not answered.
func (x *agreement) missing() string {
	var all []string
	ids := x.voterIDs()
	for address, err := range x.errs {
		if id, ok := ids[address]; ok {
			address = fmt.Sprintf("node %d at %s", id, address)
		}
		all = append(all, fmt.Sprintf("%s (%v)", address, err))
	}
	slices.Sort(all)
	if x.absent != nil {
		all = append(all, x.absent.Error())
	}
	return strings.Join(all, ", ")
}

// decide returns true if the cluster can be founded.
func (x *agreement) decide(ctx context.Context, seeds []string) (done bool, err error) {
	all := []*kafkadata.Report{x.own}
	lost := map[int32]bool{}
	var members []int32
	for _, r := range x.answers {
		all = append(all, r)
		if r.Member {
			members = append(members, r.Node)
		}
	}
	for _, r := range all {
		for _, id := range r.Lost {
			lost[id] = true
		}
	}
	hasData := slices.ContainsFunc(all, func(r *kafkadata.Report) bool { return r.HasData() })
	hasFounding := slices.ContainsFunc(all, func(r *kafkadata.Report) bool { return len(r.Founding) > 0 })
	switch {
	// A node with metadata and the first records was interrupted after it had founded the cluster.
	case len(members) > 0 && (2*len(members) > len(seeds)+1 || !hasFounding):
		return x.joinMembers(members, seeds)
	case !hasData:
		return 2*(len(all)+x.countDenials()) > len(seeds)+1, nil
	case x.isWaiting(seeds, lost):
		return false, nil
	}
	return x.found(ctx, all)
}

// found prepares the founding, and returns true unless a broker with replicas has not reported yet.
func (x *agreement) found(ctx context.Context, controllers []*kafkadata.Report) (done bool, err error) {
	all := slices.Concat(controllers, x.cluster.kafkaReports.listReports())
	if x.absent != nil && len(all) == x.reports {
		return false, nil
	}
	x.reports = len(all)
	cluster, err := checkReports(all)
	if err != nil {
		return false, err
	}
	metadata, err := x.readMetadata(ctx, kafkadata.Latest(controllers))
	if err != nil {
		return false, err
	}
	data, err := kafkadata.FoundTogether(x.cluster.storage.kafka, x.config, all, metadata)
	if errors.As(err, &x.absent) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	x.cluster.storage.continueKafka(data)
	if x.cluster.clusterID != cluster {
		err = x.cluster.useCluster(cluster)
	}
	return true, err
}

// joinMembers returns true if this node can get the metadata of a cluster that exists already. A
// node with data of Kafka needs most of the nodes for that. With fewer, the others could found a
// second cluster, without Kafka's topics.
func (x *agreement) joinMembers(members []int32, seeds []string) (done bool, err error) {
	switch {
	case !x.own.HasData(), 2*len(members) > len(seeds)+1:
		return true, nil
	case len(x.answers) < len(seeds):
		return false, nil
	}
	return false, fmt.Errorf("most nodes have Apache Kafka data to take over, but nodes %v already have Weir "+
		"data: stop all nodes, and remove the directory __cluster_metadata-9 from log.dirs on "+
		"those nodes", members)
}

// useCluster gives a node without data of Kafka the cluster id of the others.
func (cl *cluster) useCluster(id string) error {
	if cl.clusterID != "" {
		return fmt.Errorf("this node has no Apache Kafka data and would bootstrap cluster %s, but the others "+
			"have data of cluster %s: list the controllers in controller.quorum.voters", cl.clusterID, id)
	}
	cl.clusterID = id
	cl.calls.SetCluster(id, cl.nodeID)
	cl.storage.dirs.SetOwner(id, cl.nodeID)
	return nil
}

// isWaiting reports whether a node has not answered that is not lost.
func (x *agreement) isWaiting(seeds []string, lost map[int32]bool) bool {
	ids := x.voterIDs()
	for _, address := range seeds {
		id, isVoter := ids[address]
		if x.answers[address] == nil && !(isVoter && lost[id]) {
			return true
		}
	}
	return false
}

// voterIDs returns the node ids in controller.quorum.voters by address.
func (x *agreement) voterIDs() map[string]int32 {
	ids := map[string]int32{}
	for _, v := range x.cluster.settings.Voters() {
		ids[net.JoinHostPort(v.Host, strconv.Itoa(int(v.Port)))] = v.ID
	}
	return ids
}

// countDenials counts the nodes that run and do not answer, because this node has no permission
// yet. They would found a cluster without Kafka's data in the same way.
func (x *agreement) countDenials() int {
	n := 0
	for _, err := range x.errs {
		var denied *stream.Denied
		var refused *stream.Refused
		if errors.As(err, &denied) || errors.As(err, &refused) {
			n++
		}
	}
	return n
}

// checkReports returns the cluster of Kafka that the nodes continue, or an error if they do not
// belong together.
func checkReports(all []*kafkadata.Report) (cluster string, err error) {
	nodes := map[int32]bool{}
	for _, r := range all {
		if nodes[r.Node] {
			return "", fmt.Errorf("two nodes have node.id=%d: give each the id that it had in Apache Kafka", r.Node)
		}
		nodes[r.Node] = true
		if cluster != "" && r.Cluster != "" && r.Cluster != cluster {
			return "", fmt.Errorf("the nodes have data from different Apache Kafka clusters: %s, and %s on node %d: "+
				"give each node its directories of one cluster",
				cluster, r.Cluster, r.Node)
		}
		if r.Cluster != "" {
			cluster = r.Cluster
		}
	}
	return cluster, nil
}

// readMetadata returns Kafka's metadata of the node that has the newest.
func (x *agreement) readMetadata(ctx context.Context, latest *kafkadata.Report) ([]byte, error) {
	if latest == x.own {
		return x.cluster.storage.kafka.EncodedMetadata(), nil
	}
	for address, r := range x.answers {
		if r != latest {
			continue
		}
		var answer kafkadata.Report
		err := x.cluster.calls.Call(ctx, address, rpc.KafkaData, kafkaQuestion{Metadata: true}, &answer)
		return answer.Metadata, err
	}
	return nil, errors.New("no node has Apache Kafka's metadata: set metadata.log.dir on the controllers, as for Kafka")
}
