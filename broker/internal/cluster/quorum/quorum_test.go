package quorum

import (
	"context"
	"crypto/x509"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/cluster/rpc"
	"weir/config"
	"weir/controller"
	"weir/controller/raft"
	"weir/internal/testkit/testwait"
	"weir/protocol"
)

// nowhere is Nodes without gossip.
type nowhere struct{}

func (nowhere) Address(int32) string         { return "" }
func (nowhere) HeardAt(int32) (string, bool) { return "", false }
func (nowhere) Seeds() []string              { return nil }

// alone returns the quorum of a cluster of one.
func alone(t *testing.T) *Quorum {
	t.Helper()
	static, _, err := config.Resolve()
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	node, err := raft.Start(raft.Config{Dir: t.TempDir(), NodeID: 1, ClusterID: "AAAAAAAAAAAAAAAAAAAAAQ", Logger: log,
		Settings: controller.Config{NodeID: 1, NumPartitions: 1, DefaultReplicationFactor: 1, SessionTimeoutMs: 9000, Static: static}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	if err := node.WaitImage(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	// Raft raises its applied index only after it has passed the entries on, so the node can serve first.
	testwait.Condition(t, "the log is applied", func() bool { return node.AppliedIndex() == node.LastIndex() })
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, network, address)
	}
	endpoints := []config.Listener{{Name: "PLAINTEXT", AdvertisedHost: "127.0.0.1", AdvertisedPort: 9092, InterBroker: true}}
	c := rpc.New(rpc.Config{Settings: static, Endpoints: endpoints, NodeID: 1, Dial: dial, Log: log})
	t.Cleanup(c.Close)
	c.SetCluster(node.Image().ClusterID, 1)
	return New(t.Context(), Config{Settings: static, NodeID: 1, Node: node, Calls: c, Nodes: nowhere{}, Log: log, Now: time.Now,
		Admitted: func() {}, End: func(err error) { t.Error(err) }})
}

// Before a node gets an id that another one has, the other one is asked, which may take a while.
// Further nodes are answered in the meantime.
func TestAdmitAsksWithoutLock(t *testing.T) {
	q := alone(t)
	mute, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer mute.Close()
	if _, err := q.cfg.Node.Admit(9, mute.Addr().String(), false, q.isFree); err != nil {
		t.Fatal(err)
	}
	asked := make(chan time.Duration)
	go func() {
		begin := time.Now()
		q.Admit(Presence{Features: controller.SupportedFeatures, Node: 9, Address: "127.0.0.1:1"})
		asked <- time.Since(begin)
	}()
	var longest time.Duration
	for {
		begin := time.Now()
		if got := q.Admit(Presence{Features: controller.SupportedFeatures, Node: 1, Address: "127.0.0.1:2"}); !got.Ends {
			t.Fatalf("%+v", got)
		}
		longest = max(longest, time.Since(begin))
		select {
		case took := <-asked:
			if longest > took/2 {
				t.Errorf("a node was answered after %v, while another one was asked for %v", longest, took)
			}
			return
		case <-time.After(time.Millisecond):
		}
	}
}

// A node that has reported and died since gets no vote: the leader would lose its majority.
func TestDeadNodeGetsNoVote(t *testing.T) {
	q := alone(t)
	for id := int32(2); id <= 3; id++ {
		q.Admit(Presence{Features: controller.SupportedFeatures, Node: id, Address: fmt.Sprint("127.0.0.1:", id-1), Votes: true, Ready: true, Index: q.cfg.Node.LastIndex()})
	}
	if q.view().nextStep().action != promote {
		t.Fatal("by their reports, the nodes are not due to get votes")
	}
	if err := q.keepOnce(); err != nil || len(q.Voters()) != 1 {
		t.Errorf("voters %v, error %v", q.Voters(), err)
	}
}

// Right after an election, a voter that has not heard from the new leader is not offline.
func TestProbeWaitsForUnawareVoter(t *testing.T) {
	for unaware, wantLed := range map[time.Duration]bool{0: true, probeTimeout / 2: true, time.Hour: false} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), probeTimeout)
			defer cancel()
			elected := time.Now()
			st, err := askUntilLed(ctx, func(_ context.Context, _ string, _ rpc.Kind, _, response any) error {
				st := response.(*statusResponse)
				st.Self, st.Led = new(Presence), time.Since(elected) >= unaware
				return nil
			}, "voter")
			if err != nil || st.Led != wantLed {
				t.Errorf("unaware for %v: led %v, error %v", unaware, st.Led, err)
			}
		})
	}
}

func TestSickNodeIsNoCandidate(t *testing.T) {
	q := alone(t)
	for _, sick := range []bool{false, true} {
		q.cfg.Sick = func() bool { return sick }
		p := q.currentPresence()
		p.Node, p.Address = 2, "127.0.0.1:1"
		q.Admit(p)
		if m := q.view().member(2); m.candidate() == sick || p.Ready == sick {
			t.Errorf("sick %v: %+v after %+v", sick, m, p)
		}
	}
}

// A node whose new connections fail for an expired certificate is not cut off, and keeps its clients.
func TestExpiredCertificateIsNoSilence(t *testing.T) {
	img, _, err := controller.Merge(controller.NewImage(), []controller.Record{&controller.RegisterBrokerRecord{BrokerID: 2}}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	for err, want := range map[error]bool{x509.CertificateInvalidError{Reason: x509.Expired}: true, io.EOF: false} {
		reports := []report{{Server: raft.Server{ID: 2, Voter: true}, err: err}, {Server: raft.Server{ID: 3, Voter: true}, err: err}}
		if got := isCurrent(1, reports, img, 1); got != want {
			t.Errorf("%v: current %v", err, got)
		}
	}
}

// frozenConn is a connection to a stopped process, on which every read has timed out.
type frozenConn struct{ net.Conn }

func (frozenConn) Read([]byte) (int, error)    { return 0, os.ErrDeadlineExceeded }
func (frozenConn) Write(b []byte) (int, error) { return len(b), nil }

func TestFrozenSurvivorIsAskedOnce(t *testing.T) {
	dials := 0
	calls := rpc.New(rpc.Config{Settings: alone(t).cfg.Settings, NodeID: 1, Log: slog.New(slog.DiscardHandler),
		Endpoints: []config.Listener{{Name: "PLAINTEXT", InterBroker: true}},
		Dial: func(context.Context, string, string) (net.Conn, error) {
			dials++
			nc, _ := net.Pipe()
			return frozenConn{nc}, nil
		}})
	defer calls.Close()
	_, err := AskRemains(t.Context(), calls, protocol.UUID{}, "frozen:1", false)
	if !strings.Contains(fmt.Sprint(err), "does not respond") || dials > 2 {
		t.Errorf("after %d connections: %v", dials, err)
	}
}

// The rejection covers controllers too, which never register. It does not end the node.
func TestTooOldNodeIsRejected(t *testing.T) {
	q := alone(t)
	var log strings.Builder
	q.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
	for _, features := range [][]controller.FeatureRange{nil, {{Name: controller.RecoveryVersion, Max: 1}}} {
		a := q.Admit(Presence{Node: 2, Address: "127.0.0.1:1", Features: features})
		if !strings.Contains(a.Refused, "994f6ac first, or stop all nodes") || a.Ends {
			t.Errorf("the response to the features %v is %+v", features, a)
		}
	}
	if n := strings.Count(log.String(), tooOld); n != 1 || len(q.cfg.Node.Servers()) != 1 {
		t.Errorf("the remedy is logged %d times, and the quorum is %v", n, q.cfg.Node.Servers())
	}
}

// Such a survivor would not limit the positions and transactions that the recovery leaves behind.
func TestTooOldSurvivorStopsRecovery(t *testing.T) {
	cfg := rpc.Config{Settings: alone(t).cfg.Settings, NodeID: 2, Log: slog.New(slog.DiscardHandler),
		Endpoints: []config.Listener{{Name: "PLAINTEXT", InterBroker: true}}}
	survivor := rpc.New(cfg)
	defer survivor.Close()
	cfg.NodeID, cfg.Dial = 1, func(context.Context, string, string) (net.Conn, error) {
		here, there := net.Pipe()
		go func() {
			var first [1]byte
			if _, err := there.Read(first[:]); err == nil {
				_ = survivor.Accept(there, first[:]) // the caller gets the error
			}
		}()
		return here, nil
	}
	calls := rpc.New(cfg)
	defer calls.Close()
	survivor.SetCluster("cluster", 2)
	calls.SetCluster("cluster", 1)
	for _, settles := range []bool{false, true} {
		survivor.SetHandlers(map[rpc.Kind]rpc.Handler{rpc.Status: ServeRemains(func(bool) (Remains, error) {
			return Remains{Node: 2, ClusterID: "cluster", Stopped: true, Settles: settles}, nil
		})})
		_, err := AskRemains(t.Context(), calls, protocol.UUID{}, "survivor:1", false)
		if isRejected := strings.Contains(fmt.Sprint(err), "too old"); isRejected == settles {
			t.Errorf("Settles is %v, and the command's question returns %v", settles, err)
		}
		if r, _ := PeekRemains(t.Context(), calls, "survivor:1", false, false); (r != nil) != settles {
			t.Errorf("Settles is %v, and an automatic recovery gets %+v", settles, r)
		}
	}
}
