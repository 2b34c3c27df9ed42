package coordinators

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/replica"
	"weir/broker/internal/request/api"
	"weir/broker/internal/request/fetch"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/net/peer"
	"weir/protocol"
	"weir/protocol/record"
)

// bed is both coordinators of a broker without a network: requests go to the handlers directly. Its
// data directory can be copied and used again, as after a kill.
type bed struct {
	t        testing.TB
	dir      string
	settings []string
	static   *config.Static
	node     *raft.Node
	replicas *replica.Manager
	api      *api.Server
	groups   *Groups
	txns     *Txns
	session  api.Session
	closed   bool
}

const cluster = "AAAAAAAAAAAAAAAAAAAAAQ"

// partitions is the number of partitions of each coordinator's topic.
const partitions = 3

// newBed starts the coordinators, with their topics, on an empty directory.
func newBed(t testing.TB, settings ...string) *bed {
	t.Helper()
	x := startBed(t, t.TempDir(), settings...)
	for _, topic := range []string{offsetsTopic, txnTopic} {
		x.createTopic(topic, partitions)
	}
	x.wait()
	return x
}

func startBed(t testing.TB, dir string, settings ...string) *bed {
	t.Helper()
	source, err := config.FromSets(append([]string{"log.dirs=" + dir, "offsets.topic.num.partitions=3",
		"transaction.state.log.num.partitions=3"}, settings...))
	if err != nil {
		t.Fatal(err)
	}
	x := &bed{t: t, dir: dir, settings: settings, session: api.Session{ListenerName: "PLAINTEXT"}}
	if x.static, _, err = config.Resolve(source); err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	x.node, err = raft.Start(raft.Config{
		Dir: filepath.Join(dir, "metadata"), NodeID: 1, ClusterID: cluster, Logger: log,
		Settings: controller.Config{NodeID: 1, NumPartitions: 1, DefaultReplicationFactor: 1, SessionTimeoutMs: 60_000, DeleteTopics: true, Static: x.static},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(x.close)
	x.replicas, err = replica.Open(replica.Config{
		NodeID: 1, Static: x.static, Dirs: []replica.DirConfig{{Path: filepath.Join(dir, "logs"), ID: protocol.UUID{7, 7}}}, Log: log, Now: time.Now,
	})
	if err != nil {
		t.Fatal(err)
	}
	x.register()
	x.api = &api.Server{
		NodeID: 1, Image: x.node.Image, Config: x.static,
		ClusterID: cluster, Controller: x.node, Replicas: x.replicas, Now: time.Now, Log: log,
		Sessions: fetch.NewCache(10, func() int32 { return 1 }), FetchMaxBytes: 1 << 20, Authorizer: api.AllowAll{},
	}
	c := Config{Settings: x.static, NodeID: 1, Replicas: x.replicas, API: x.api, Log: log, Now: time.Now}
	x.groups, x.txns = NewGroups(c), NewTxns(c, peer.NewPool(peer.Config{}), peer.NewPool(peer.Config{}))
	x.api.Groups, x.api.OffsetMarkers, x.api.Txns, x.api.TxnVerifier = x.groups, x.groups, x.txns, x.txns
	x.node.Subscribe(x.groups.Apply)
	x.node.Subscribe(x.txns.Apply)
	return x
}

// wait returns when the state of both coordinators is loaded.
func (x *bed) wait() {
	x.t.Helper()
	for p := range int32(partitions) {
		if err := errors.Join(x.groups.Wait(x.t.Context(), p), x.txns.Wait(x.t.Context(), p)); err != nil {
			x.t.Fatal(err)
		}
	}
}

func (x *bed) close() {
	if x.closed {
		return
	}
	x.closed = true
	if x.txns != nil {
		x.txns.Disconnect()
	}
	x.node.Close()
	if x.txns != nil {
		x.txns.Stop()
		x.groups.Stop()
	}
	if x.replicas != nil {
		x.replicas.Close()
	}
}

// killed starts the coordinators on what the files hold now.
func (x *bed) killed() *bed {
	x.t.Helper()
	dir := x.t.TempDir()
	for tries := 0; ; tries++ {
		// After a kill, the checkpoint is not ahead of the logs, so it is read first. It can be
		// missing or empty.
		const checkpoint = "/logs/wal-checkpoint"
		before, _ := os.ReadFile(x.dir + checkpoint)
		err := os.CopyFS(dir, os.DirFS(x.dir))
		if err == nil {
			err = os.WriteFile(dir+checkpoint, before, 0o644)
		}
		if err == nil {
			break
		}
		// A temporary file was renamed while it was copied.
		if !errors.Is(err, fs.ErrNotExist) || tries > 10 {
			x.t.Fatal(err)
		}
		dir = x.t.TempDir()
	}
	x.close()
	next := startBed(x.t, dir, x.settings...)
	next.wait()
	return next
}

// register makes this process a broker of the cluster, and the leader of its partitions.
func (x *bed) register() {
	x.t.Helper()
	q := kmsg.NewPtrBrokerRegistrationRequest()
	q.BrokerID, q.ClusterID, q.IncarnationID = 1, cluster, protocol.UUID{byte(time.Now().UnixNano()), 1}
	q.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "localhost", Port: 9092}}
	for _, f := range controller.SupportedFeatures {
		q.Features = append(q.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	q.LogDirs = [][16]byte{{7, 7}}
	r := submit[*kmsg.BrokerRegistrationResponse](x, q)
	x.ok("registration", r.ErrorCode)
	if err := x.node.WaitImage(x.t.Context(), r.BrokerEpoch); err != nil {
		x.t.Fatal(err)
	}
	x.node.Subscribe(x.replicas.Apply)
	x.replicas.Registered(r.BrokerEpoch)
	for fenced := true; fenced; {
		h := kmsg.NewPtrBrokerHeartbeatRequest()
		h.BrokerID, h.BrokerEpoch, h.CurrentMetadataOffset = 1, r.BrokerEpoch, x.node.Image().Offset
		beat := submit[*kmsg.BrokerHeartbeatResponse](x, h)
		x.ok("heartbeat", beat.ErrorCode)
		fenced = beat.IsFenced
	}
}

// submit makes the controller decide a request.
func submit[R kmsg.Response](x *bed, q kmsg.Request) R {
	x.t.Helper()
	q.SetVersion(q.MaxVersion())
	r, err := x.node.Submit(x.t.Context(), q)
	if err != nil {
		x.t.Fatalf("%T: %v", q, err)
	}
	return r.(R)
}

// ok fails the test unless an error code is 0.
func (x *bed) ok(what string, code int16) {
	x.t.Helper()
	if code != 0 {
		x.t.Fatalf("%s: %v", what, protocol.Code(code))
	}
}

func (x *bed) createTopic(name string, partitions int32) {
	x.t.Helper()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
	if name == offsetsTopic || name == txnTopic {
		for key, value := range map[string]string{"cleanup.policy": "compact", "segment.bytes": "1048576"} {
			c := kmsg.NewCreateTopicsRequestTopicConfig()
			c.Name, c.Value = key, &value
			topic.Configs = append(topic.Configs, c)
		}
	}
	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = append(q.Topics, topic)
	x.ok("create "+name, submit[*kmsg.CreateTopicsResponse](x, q).Topics[0].ErrorCode)
}

// set changes one setting of a resource.
func (x *bed) set(resourceType int8, name, key, value string) {
	x.t.Helper()
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceType(resourceType), ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}}}}
	x.ok("set "+key, submit[*kmsg.IncrementalAlterConfigsResponse](x, q).Resources[0].ErrorCode)
}

// ask sends a request to its handler, as a client does, and returns the response.
func ask[R kmsg.Response](x *bed, version int16, q kmsg.Request) R {
	x.t.Helper()
	q.SetVersion(version)
	h := protocol.Header{Key: q.Key(), Version: version, CorrelationID: 1}
	body := protocol.NewRequest(h)
	if err := protocol.Decode(body, q.AppendTo(nil), nil); err != nil {
		x.t.Fatal(err)
	}
	resp, err := x.handle(h, body)
	if err != nil {
		x.t.Fatalf("%T: %v", q, err)
	}
	if s, ok := resp.(api.Streamed); ok {
		resp = x.decode(q, s)
	}
	return resp.(R)
}

// handle calls the handler of a request, and waits for the response.
func (x *bed) handle(h protocol.Header, body kmsg.Request) (api.Response, error) {
	resp, err := api.Entries()[h.Key].Handle(x.api, &api.Call{Header: h, Session: &x.session, Body: body, Received: time.Now()})
	if p, ok := resp.(*api.Pending); ok {
		return p.Wait(x.t.Context())
	}
	return resp, err
}

// decode reads a response that encodes itself.
func (x *bed) decode(q kmsg.Request, s api.Streamed) kmsg.Response {
	x.t.Helper()
	defer s.Release()
	var out frame
	if err := s.Stream(1, &out); err != nil {
		x.t.Fatal(err)
	}
	_, body, err := protocol.ResponseBody(q.Key(), q.GetVersion(), out[4:])
	r := q.ResponseKind()
	r.SetVersion(q.GetVersion())
	if err = errors.Join(err, r.ReadFrom(body)); err != nil {
		x.t.Fatal(err)
	}
	return r
}

// frame collects the bytes of a response. It implements api.Sink.
type frame []byte

func (f *frame) Bytes(b []byte) { *f = append(*f, b...) }

func (f *frame) Data(d *record.Data) error {
	var buf []byte
	b, err := replica.ReadAll(d, &buf)
	*f = append(*f, b...)
	return err
}
