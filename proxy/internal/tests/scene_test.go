package tests

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.yaml.in/yaml/v3"

	"weir/broker"
	"weir/broker/brokertest"
	"weir/config"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testwait"
	"weir/protocol"
	"weir/protocol/record"
	"weir/security/connect"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// cluster has two brokers. The first is the controller, and has all partitions and coordinators.
type cluster struct {
	first     *broker.Broker
	address   string // of its SASL listener
	direct    connect.Send
	directory [16]byte // the second broker's, as a voter
	scenes    int
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{address: testport.FreeAddress(t)}
	c.first = startNode(t, 1, c.address, brokertest.Set("log.dirs", t.TempDir()+","+t.TempDir()))
	c.direct = dial(t, c.address)
	s := c.newScene(t, c.direct)
	for keyType := range 3 { // creates the coordinators' topics
		s.do(kmsg.FindCoordinator, fmt.Sprintf("CoordinatorType: %d, CoordinatorKeys: ['g:%s:0']", keyType, memberUUID))
	}
	startNode(t, 2, "127.0.0.1:0", brokertest.Set("cluster.join", c.first.Addr()))
	testwait.Condition(t, "the second broker follows the metadata", func() bool {
		quorum := s.do(kmsg.DescribeQuorum, "Topics: [{Topic: __cluster_metadata}]").(*kmsg.DescribeQuorumResponse)
		for _, observer := range quorum.Topics[0].Partitions[0].Observers {
			c.directory = observer.ReplicaDirectoryID
		}
		return c.directory != [16]byte{}
	})
	return c
}

func startNode(t *testing.T, id int, address string, options ...brokertest.Option) *broker.Broker {
	for name, value := range map[string]string{
		"node.id": fmt.Sprint(id), "listeners": "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://" + address,
		"sasl.enabled.mechanisms": "PLAIN", "delegation.token.secret.key": "hush",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="pw";`,
		"authorizer.class.name":                               "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ann;User:ANONYMOUS",
		"auto.create.topics.enable": "true", "num.partitions": "2", "cluster.balance": "off", "auto.leader.rebalance.enable": "false",
		"offsets.topic.replication.factor": "1", "transaction.state.log.replication.factor": "1",
		"share.coordinator.state.topic.replication.factor": "1", "group.share.assignment.interval.ms": "0",
		"group.streams.topology.description.plugin.class": config.InMemoryTopologies,
	} {
		options = append(options, brokertest.Set(name, value))
	}
	return brokertest.Start(t, options...)
}

// dial returns a connection of the user ann, whom the brokers allow everything.
func dial(t *testing.T, address string) connect.Send {
	nc := must(net.Dial("tcp", address))
	t.Cleanup(func() { _ = nc.Close() })
	if err := nc.SetDeadline(time.Now().Add(5 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	send := connect.Requests(nc, "test")
	must(send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}))
	must(send(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte("\x00ann\x00pw")}))
	return send
}

const (
	secret     = "4111-1111"
	memberUUID = "AAAAAAAAAAAAAAAAAAAAAQ"
)

// scene is a new topic with one record, and a group and a transactional id of the same name.
type scene struct {
	*cluster
	t      *testing.T
	name   string
	values map[string]any // of omitted fields by their names, and of $variables
}

// newScene returns a scene whose record is produced through writer.
func (c *cluster) newScene(t *testing.T, writer connect.Send) *scene {
	c.scenes++
	name := fmt.Sprintf("cards-%04d", c.scenes)
	var batch record.Builder
	batch.Add(time.Now().UnixMilli(), nil, []byte(`{"card":"`+secret+`"}`))
	s := &scene{cluster: c, t: t, name: name, values: map[string]any{
		"name": name, "number": c.scenes, "uuid": memberUUID, "directory": string(must(json.Marshal(c.directory))),
		"Topic": name, "Group": name, "GroupID": name, "TransactionalID": name, "ResourceName": name,
		"Records": batch.AppendTo(nil), "MaxBytes": 1 << 20, "PartitionMaxBytes": 1 << 20, "TimeoutMillis": 30_000,
	}}
	created := s.do(kmsg.CreateTopics, "Topics: [{NumPartitions: -1, ReplicationFactor: -1, ReplicaAssignment: [{Replicas: [1]}]}]")
	s.values["TopicID"] = created.(*kmsg.CreateTopicsResponse).Topics[0].TopicID
	s.await("the record is written", func() kmsg.Response { return must(writer(s.build(kmsg.Produce, "Acks: -1"))) })
	return s
}

// build returns a request of the latest version. Omitted fields get the scene's values, and omitted lists of
// topics, partitions, groups and transactions get the scene's one.
func (s *scene) build(key kmsg.Key, fields string) kmsg.Request {
	api, _ := protocol.Lookup(int16(key))
	tree := map[string]any{"Version": api.Max}
	text := os.Expand(fields, func(name string) string { return fmt.Sprint(s.values[name]) })
	req := key.Request()
	if err := yaml.Unmarshal([]byte("{"+text+"}"), &tree); err != nil {
		s.t.Fatal(err)
	}
	s.complete(tree, reflect.TypeOf(req).Elem())
	if err := json.Unmarshal(must(json.Marshal(tree)), req); err != nil {
		s.t.Fatal(err)
	}
	return req
}

func (s *scene) complete(tree map[string]any, of reflect.Type) {
	// Where a topic's name is optional, a request has either the name or the id.
	topic, _ := of.FieldByName("Topic")
	if topic.Type == reflect.TypeFor[*string]() {
		if tree["Topic"] == nil {
			tree["TopicID"] = s.values["TopicID"]
		}
		return
	}
	for _, f := range reflect.VisibleFields(of) {
		if _, isSet := tree[f.Name]; !isSet && s.values[f.Name] != nil {
			tree[f.Name] = s.values[f.Name]
		} else if !isSet && slices.Contains([]string{"Topics", "Partitions", "Groups", "GroupIDs", "TransactionalIDs"}, f.Name) {
			elements := map[reflect.Kind]any{reflect.Struct: map[string]any{}, reflect.Int32: 0, reflect.String: s.name}
			tree[f.Name] = []any{elements[f.Type.Elem().Kind()]}
		}
		list, _ := tree[f.Name].([]any)
		for _, element := range list {
			if nested, ok := element.(map[string]any); ok {
				s.complete(nested, f.Type.Elem())
			}
		}
	}
}

// do sends a request directly to the broker.
func (s *scene) do(key kmsg.Key, fields string) kmsg.Response {
	return must(s.direct(s.build(key, fields)))
}

var errorCode = regexp.MustCompile(`ErrorCode":-?[1-9]`)

func hasError(resp kmsg.Response) bool { return errorCode.Match(must(json.Marshal(resp))) }

// await repeats a request until its response has no error.
func (s *scene) await(what string, send func() kmsg.Response) (resp kmsg.Response) {
	testwait.Condition(s.t, what, func() bool {
		resp = send()
		return !hasError(resp)
	})
	return resp
}

func (s *scene) succeed(key kmsg.Key, fields string) kmsg.Response {
	return s.await(key.Name()+" succeeds", func() kmsg.Response { return s.do(key, fields) })
}

// volatile matches the fields that change without a request.
var volatile = regexp.MustCompile(`"(UsableBytes|HighWatermark|LogEndOffset|Last\w+Timestamp|FinalizedFeaturesEpoch)":-?\d+`)

// show returns the broker's responses to the requests of some kinds, one in each line.
func (s *scene) show(kinds ...kind) (state string) {
	for _, r := range describing {
		if slices.Contains(kinds, r.kind) {
			state += fmt.Sprintf("%s %s\n", r.key.Name(), must(json.Marshal(s.do(r.key, r.fields))))
		}
	}
	return volatile.ReplaceAllString(state, "")
}

func (s *scene) commit()         { s.succeed(kmsg.OffsetCommit, offset) }
func (s *scene) setShareOffset() { s.succeed(kmsg.AlterShareGroupOffsets, "") }

func (s *scene) initShareState() {
	s.succeed(kmsg.InitializeShareGroupState, "Topics: [{Partitions: [{StateEpoch: 9}]}]")
}

func (s *scene) join() {
	r := s.succeed(kmsg.JoinGroup, joinClassic).(*kmsg.JoinGroupResponse)
	s.values["MemberID"], s.values["Generation"] = r.MemberID, r.Generation
}

func (s *scene) sync() {
	s.join()
	s.succeed(kmsg.SyncGroup, "Version: 3")
}

func (s *scene) joinConsumerGroup() {
	r := s.succeed(kmsg.ConsumerGroupHeartbeat, joinNew).(*kmsg.ConsumerGroupHeartbeatResponse)
	s.values["MemberID"], s.values["Generation"] = memberUUID, r.MemberEpoch
}

func (s *scene) joinShareGroup() {
	s.setShareOffset()
	testwait.Condition(s.t, "the member has the partition", func() bool {
		assigned := s.do(kmsg.ShareGroupHeartbeat, subscribe).(*kmsg.ShareGroupHeartbeatResponse).Assignment
		return assigned != nil && len(assigned.TopicPartitions) > 0
	})
}

func (s *scene) acquire() {
	s.joinShareGroup()
	s.succeed(kmsg.ShareFetch, shareFetch)
}

func (s *scene) initProducer() {
	r := s.succeed(kmsg.InitProducerID, initTxn).(*kmsg.InitProducerIDResponse)
	s.values["ProducerID"], s.values["ProducerEpoch"] = r.ProducerID, r.ProducerEpoch
}

func (s *scene) beginTransaction() {
	s.initProducer()
	s.succeed(kmsg.AddOffsetsToTxn, "")
}

func (s *scene) createToken() {
	s.values["HMAC"] = s.succeed(kmsg.CreateDelegationToken, "").(*kmsg.CreateDelegationTokenResponse).HMAC
}

func (s *scene) preferSecondBroker() {
	s.succeed(kmsg.AlterPartitionAssignments, reassign)
	testwait.Condition(s.t, "the second replica is in sync", func() bool {
		return len(s.do(kmsg.Metadata, "").(*kmsg.MetadataResponse).Topics[0].Partitions[0].ISR) == 2
	})
}

func (s *scene) findOtherDir() {
	for _, d := range s.do(kmsg.DescribeLogDirs, "").(*kmsg.DescribeLogDirsResponse).Dirs {
		if len(d.Topics) == 0 {
			s.values["otherDir"] = d.Dir
		}
	}
}

func (s *scene) addStoppedNode(isBroker bool) {
	s.do(kmsg.RemoveRaftVoter, voter) // with three possible voters, the cluster would change them by itself
	id := 100 + s.scenes
	s.values["node"] = id
	node := startNode(s.t, id, "127.0.0.1:0", brokertest.Set("cluster.join", s.first.Addr()))
	if !isBroker {
		s.succeed(kmsg.UnregisterBroker, "BrokerID: $node")
	}
	if err := node.Close(); err != nil {
		s.t.Fatal(err)
	}
	// The controller lets the node go before the first broker has published that.
	testwait.Condition(s.t, "the stopped node is fenced", func() bool {
		serving := s.do(kmsg.DescribeCluster, "").(*kmsg.DescribeClusterResponse).Brokers
		return !slices.ContainsFunc(serving, func(b kmsg.DescribeClusterResponseBroker) bool { return int(b.NodeID) == id })
	})
}
