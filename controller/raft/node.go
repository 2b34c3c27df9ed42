package raft

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/controller/succession"
	"weir/internal/report/nodehealth"
	"weir/protocol"
	"weir/wal/vfs"
)

// Config configures a Node.
type Config struct {
	Dir    string // contains all metadata; created if it does not exist
	NodeID int32
	// ClusterID is the id of the cluster. An empty Dir founds a cluster with this id, and any
	// other Dir must belong to it. If it is empty, the id in Dir is accepted.
	ClusterID string
	Streams   Streams // connects to other nodes; nil for a single voter without a port
	// The id of a cluster that several voters found, if this node becomes its first leader.
	NewID string
	Found Founding // what to do if Dir is empty
	// The features and users with which this node founds a cluster, if they were chosen before.
	Formatted []controller.Record
	Voters    []Server // all voters including this node; used with Together
	// Since is used with Never. It is the last log entry when the node was admitted. Earlier
	// entries about this node id concern a previous node.
	Since int64
	// Unsynced leaves it to the operating system when data is written to the disk.
	Unsynced bool
	Disk     *nodehealth.Disk // times the writes to the log; may be nil
	// FS changes and syncs the files in Dir; nil means vfs.OS. It must show the files of the operating
	// system, which are read directly. Libraries also write directly: see vfs.Gate.
	FS vfs.FS
	// ScrubInterval is the time between calls of Scrub in the background, if it is positive.
	ScrubInterval time.Duration
	// AddressOf returns the current address of a node if it is known better than from the log.
	// It may be nil.
	AddressOf func(id int32) (string, bool)
	// Marks returns metadata that was committed before this start, by evidence outside Dir. It may be nil.
	Marks func() []controller.Mark
	// AskPeers asks the other nodes, which include servers, and gives up after a moment. It may be nil.
	AskPeers func(ctx context.Context, servers []Server) []Peer
	// AskVoters returns the reports of voters, which may include this node, by the end of ctx. It omits
	// those whose processes have ended. If it is nil, all are unknown.
	AskVoters func(ctx context.Context, ids []int32) []succession.Voter
	Witness   Witness // may be nil
	// Called in a goroutine of its own when this node becomes the active controller; may be nil.
	OnServing func()
	Settings  controller.Config // settings of the controller
	Logger    *slog.Logger      // nil means slog.Default()
	Now       func() time.Time  // nil means time.Now
	Rand      controller.Rand   // nil means a random seed; used by a single goroutine
}

// Streams carries the Raft protocol. Its Addr is the address that other nodes connect to. DialNode
// fails if a different node answers at the address.
type Streams interface {
	net.Listener
	DialNode(node int32, address string, timeout time.Duration) (net.Conn, error)
}

// Founding tells what to do with a directory without metadata.
type Founding int

const (
	// Alone founds a new cluster with this node as the only voter.
	Alone Founding = iota
	// Together founds a new cluster with Config.Voters. All voters must use the same list, so
	// that they found the same cluster.
	Together
	// Never waits until the leader of an existing cluster sends the metadata. The leader must
	// have admitted this node.
	Never
)

// Node is this process's part of the metadata quorum: the log, the image and, on the leader, the
// controller. Its methods are safe for concurrent use.
type Node struct {
	cfg        Config
	raft       *raft.Raft
	transport  raft.Transport
	inbound    chan raft.RPC // the requests that Raft gets
	log        *logStore
	stable     *stableStore
	durable    *durableFile
	rejoin     rejoin
	healer     healer
	machine    *machine
	publisher  *publisher
	sole       bool              // this node was the only voter at start
	bootstrap  bool              // this start founded the cluster
	knownImage *controller.Image // see LastKnown; nil if there is nothing

	notify  chan bool // leadership changes reported by Raft
	submits chan *submission
	closing chan struct{}
	streams context.Context // its end closes all streams to other nodes
	hangUp  context.CancelFunc
	down    chan struct{} // closed when Raft has ended and will answer no more requests
	led     chan struct{} // closed when the controller goroutine has ended
	closed  sync.Once
	running sync.WaitGroup

	serving    atomic.Bool // this node is the active controller
	others     atomic.Bool // the cluster has other nodes
	announcing atomic.Bool // a barrier is in progress, see announceCommit
	tenure     tenure
	hint       featureHint

	upkeepPaused atomic.Bool

	// waitingRepairs is nil unless this node is the active controller.
	waitingRepairs atomic.Pointer[controller.WaitingRepairs]

	abstainsUntil atomic.Pointer[time.Time]

	full     fullDisk
	term     termGate
	heard    heardLeader
	handover handover
	quiet    *quiet

	confirmations confirmations

	history        leaderHistory
	checkedHistory []byte // the header of the last leader's history that fits this node's
	survey         survey

	reconfigured chan struct{} // see ServersChanged

	mu      sync.Mutex
	err     error // why the node stopped by itself
	stopped chan struct{}
	ready   chan struct{} // closed when this node has first served as the leader
	served  sync.Once
}

// Errors that Start wraps.
var (
	// ErrNoCluster reports that the directory contains no cluster, and that Config founds none.
	ErrNoCluster = errors.New("no cluster")
	// ErrForeign reports that the directory belongs to another cluster or node.
	ErrForeign = errors.New("foreign metadata")
	// ErrCorrupt reports that the directory has lost metadata, and that the node cannot get it from
	// other nodes. Nothing was changed.
	ErrCorrupt = errors.New("corrupt metadata")
	// ErrTooNew reports that a newer version of the program wrote the metadata. Nothing was
	// changed.
	ErrTooNew = errors.New("newer metadata")
)

// Timeouts of Raft. They are long enough for processes that get little CPU time. Two cases do not
// have to wait for them: replacing a leader whose process has ended (ReplaceGone), and electing the first
// leader (requestVotes).
const (
	heartbeatTimeout = time.Second
	electionTimeout  = time.Second
	leaderLease      = 900 * time.Millisecond
	voteTurn         = 75 * time.Millisecond
	commitTimeout    = 20 * time.Millisecond
	startTimeout     = 30 * time.Second
	applyTimeout     = 30 * time.Second
)

// When a snapshot is taken, by bytes or entries applied since the latest one. This bounds what a
// restart has to read.
const (
	snapshotBytes   = 4 << 20
	snapshotEntries = 8192
	trailingEntries = 1024
)

// Start opens the metadata.
//
// If this node is the only voter, it is ready when Start returns: it leads the cluster, and its
// image is published. An empty directory founds the cluster. If there are other voters, Start does
// not wait for them, and the image follows once there is a leader.
//
// Start repairs files that a crash left incomplete. If damage has cost metadata, a node that the
// other voters can do without sets its copy aside and rejoins them. Any other node returns
// ErrCorrupt.
func Start(c Config) (*Node, error) {
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.Rand == nil {
		var seed [32]byte
		rand.Read(seed[:])
		c.Rand = mathrand.NewChaCha8(seed)
	}
	c.Settings.NodeID = c.NodeID
	n := &Node{
		cfg:       c,
		publisher: newPublisher(),
		notify:    make(chan bool, 16),
		submits:   make(chan *submission),
		closing:   make(chan struct{}),
		down:      make(chan struct{}),
		led:       make(chan struct{}),
		stopped:   make(chan struct{}),
		ready:     make(chan struct{}),
		quiet:     newQuiet(),
		handover:  handover{running: make(chan struct{}, 1)},

		reconfigured: make(chan struct{}, 1),
	}
	n.tenure.id = serverID(c.NodeID)
	n.streams, n.hangUp = context.WithCancel(context.Background())
	n.machine = newMachine(n.publisher.enqueue, n.fail)
	n.machine.restored = n.noteServers
	n.machine.moved.broker = c.NodeID
	n.survey.done = make(chan struct{})
	if err := n.openStores(); err != nil {
		return nil, fmt.Errorf("metadata in %s: %w", c.Dir, err)
	}
	n.stable.keepSpare()
	brokersChanged := make(chan *controller.Image, 1)
	n.running.Go(func() { n.logStranded(brokersChanged) })
	n.publisher.subscribe(func(_, img *controller.Image, d *controller.Delta) {
		if len(d.Brokers) > 0 {
			n.hint.look(n, img)
			select { // only the newest image matters, and there is no other sender
			case <-brokersChanged:
			default:
			}
			brokersChanged <- img
		}
	})
	if c.ScrubInterval > 0 {
		n.running.Go(n.scrubPeriodically)
	}
	n.running.Add(2)
	go func() { defer n.running.Done(); n.publisher.run() }()
	go func() { defer n.running.Done(); defer close(n.led); n.runController() }()
	if t, ok := n.transport.(transport); ok {
		n.running.Go(func() { n.filterRequests(t.NetworkTransport.Consumer()) })
	}
	if surveyed := sync.OnceFunc(func() { close(n.survey.done) }); n.sole || c.AskPeers == nil {
		surveyed()
	} else {
		n.running.Go(func() { n.surveyPeers(surveyed) })
	}
	if !n.sole {
		if !n.rejoin.active.Load() && n.Voter() {
			// An error means that Raft has ended.
			time.AfterFunc(firstVoteDelay(n.Servers(), c.NodeID), func() { _ = n.requestVotes() })
		}
		return n, nil
	}
	if err := n.electSelf(); err != nil {
		n.Close()
		return nil, fmt.Errorf("metadata in %s: %w", c.Dir, err)
	}
	return n, nil
}

// serverID returns the id of a node in Raft: its node id in decimal.
func serverID(id int32) raft.ServerID { return raft.ServerID(strconv.Itoa(int(id))) }

// placeholderAddress returns the address of a voter without a port. A later AddVoter with the same
// id replaces it.
func placeholderAddress(id int32) raft.ServerAddress {
	return raft.ServerAddress("node-" + strconv.Itoa(int(id)))
}

// raftConfig returns the configuration of the Raft library.
func (n *Node) raftConfig() *raft.Config {
	c := raft.DefaultConfig()
	c.LocalID = serverID(n.cfg.NodeID)
	c.HeartbeatTimeout = heartbeatTimeout
	c.ElectionTimeout = electionTimeout
	c.LeaderLeaseTimeout = leaderLease
	c.CommitTimeout = commitTimeout
	c.BatchApplyCh = true
	c.NotifyCh = n.notify
	c.Logger = addressChanges{newRaftLogger(n.cfg.Logger, n.sole), &n.confirmations}
	c.SnapshotThreshold = snapshotEntries
	c.SnapshotInterval = 2 * time.Minute
	c.TrailingLogs = trailingEntries
	c.ShutdownOnRemove = false
	c.NoLegacyTelemetry = true
	return c
}

// requestVotes makes a voter that has just started request votes immediately, unless it has heard
// from a leader.
//
// Raft waits one to two HeartbeatTimeouts before the first election, but a change of the timeout
// wakes it. A test checks this. If a later version of the library behaves differently, the first
// election only takes longer.
func (n *Node) requestVotes() error {
	rc := n.raft.ReloadableConfig()
	rc.HeartbeatTimeout -= time.Millisecond
	return n.raft.ReloadConfig(rc)
}

// firstVoteDelay returns how long after its start a voter requests votes if there are others.
// Voters that start together take turns, as otherwise each would vote for itself.
func firstVoteDelay(all []Server, id int32) time.Duration {
	turn := slices.IndexFunc(all, func(s Server) bool { return s.ID == id })
	return time.Duration(2+turn) * voteTurn
}

// electSelf makes a sole voter the leader without waiting for an election timeout, and returns when
// it serves.
func (n *Node) electSelf() error {
	if err := n.requestVotes(); err != nil {
		return err
	}
	timeout := time.NewTimer(startTimeout)
	defer timeout.Stop()
	select {
	case <-n.ready:
		return nil
	case <-n.stopped:
		return n.Err()
	case <-timeout.C:
		if err := n.checkSpace(); err != nil {
			return fmt.Errorf("the disk is full: %w", err)
		}
		if n.countVoters() > 1 {
			return errors.New("the directory was from before the cluster had other voters, and has caught up: start the node again")
		}
		return fmt.Errorf("the node did not become the leader within %v", startTimeout)
	}
}

// Image returns the latest published image, which all subscribers have seen. It is never nil.
func (n *Node) Image() *controller.Image { return n.publisher.current.Load() }

// Subscribe registers f for all future images. f is called after earlier subscribers, and before
// Submit returns. The first call happens before Subscribe returns: it passes an empty old image,
// the current image, and a delta with everything in it.
func (n *Node) Subscribe(f Subscriber) { n.publisher.subscribe(f) }

// Submit passes a request to the controller. It returns the response after the resulting records
// are committed, merged and published on this node. An error is a protocol.Code for the whole
// request:
//
//   - NOT_CONTROLLER: nothing happened; send the request to the leader.
//   - REQUEST_TIMED_OUT: ctx ended or the leadership was lost; the outcome is unknown.
//   - UNKNOWN_SERVER_ERROR: the log contains the reason.
//
// If Submit returns without an error, req is no longer in use. Otherwise, buffers that req refers
// to must stay valid until ctx is done.
func (n *Node) Submit(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, _, err := n.Decide(ctx, req)
	return resp, err
}

// Decide does the same as Submit, and also returns the first metadata offset whose image reflects
// the response.
func (n *Node) Decide(ctx context.Context, req kmsg.Request) (kmsg.Response, int64, error) {
	s := &submission{req: req, done: make(chan struct{})}
	if err := n.submit(ctx, s); err != nil {
		return nil, 0, err
	}
	return s.resp, s.offset, nil
}

// BrokerGone tells the controller that the process of a registered broker has certainly ended. With
// fence the broker is fenced immediately; without it another process may replace it immediately.
// BrokerGone has no effect if the broker has a different epoch by now.
func (n *Node) BrokerGone(ctx context.Context, broker int32, epoch int64, fence bool) error {
	return n.submit(ctx, &submission{
		ended: &endedBroker{broker, epoch, fence},
		done:  make(chan struct{}),
	})
}

// Propose writes records that no request asked for, as one batch. It returns like Submit.
func (n *Node) Propose(ctx context.Context, records ...controller.Record) error {
	return n.submit(ctx, &submission{records: records, done: make(chan struct{})})
}

func (n *Node) submit(ctx context.Context, s *submission) error {
	n.handover.awaitRelease(ctx)
	select {
	case n.submits <- s:
	case <-n.closing:
		return protocol.NotController
	case <-n.stopped:
		return protocol.UnknownServerError
	case <-ctx.Done():
		return protocol.RequestTimedOut
	}
	select {
	case <-s.done:
	case <-n.down:
		return protocol.RequestTimedOut
	case <-ctx.Done():
		return protocol.RequestTimedOut
	}
	if s.err != protocol.None {
		return s.err
	}
	return nil
}

// Leader returns the node id of the active controller, and the current term. ok is false if there
// is no active controller.
func (n *Node) Leader() (id, epoch int32, ok bool) {
	_, server := n.leaderWithID()
	v, err := strconv.ParseInt(string(server), 10, 32)
	return int32(v), int32(n.raft.CurrentTerm()), err == nil
}

// Done is closed when the node has stopped by itself, because its directory failed or its log
// contains records that cannot be merged. Err returns the reason.
func (n *Node) Done() <-chan struct{} { return n.stopped }

// Err returns why the node stopped by itself, or nil.
func (n *Node) Err() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.err
}

// fail stops the node, because its memory may contain more than its disk.
func (n *Node) fail(err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.err == nil {
		n.err = err
		close(n.stopped)
	}
}

// Time limits of Close: for handing over the leadership, for batches in flight, for Raft to end by
// itself, and for Raft to end after its streams were closed. Other nodes may not answer on these
// streams.
const (
	handOverLimit = 500 * time.Millisecond
	landLimit     = 2 * time.Second
	silentLimit   = 200 * time.Millisecond
	endLimit      = 10 * time.Second
)

// shutDown stops Raft. Raft waits for outstanding requests to other nodes and reads their streams
// to the end, so shutDown closes the streams after a moment.
func (n *Node) shutDown() error {
	ended := make(chan error, 1)
	go func() { ended <- n.raft.Shutdown().Error() }()
	select {
	case err := <-ended:
		n.hangUp()
		return err
	case <-time.After(silentLimit):
	}
	n.hangUp()
	if t, ok := n.transport.(raft.WithClose); ok {
		t.Close()
	}
	select {
	case err := <-ended:
		return err
	case <-time.After(endLimit): // from now on the stores refuse all calls
		return errors.New("timed out waiting for the goroutines of the metadata quorum to exit")
	}
}

// Close stops the node. A leader first hands over. Submissions without an answer get
// an error. Close may be called repeatedly.
func (n *Node) Close() error {
	var err error
	n.closed.Do(func() {
		if n.raft.State() == raft.Leader && n.countVoters() > 1 {
			ctx, cancel := context.WithTimeout(n.streams, askLimit+handOverLimit)
			n.handOverToAny(ctx)
			cancel()
		}
		close(n.closing)
		// At shutdown Raft drops the batches in its queue, so wait for batches in flight. If they
		// can no longer land, the goroutine of awaitFlights is left behind.
		select {
		case <-n.led: // also after a failed write, when Raft still rejects what it has queued
		case <-n.stable.gaveUp:
		case <-time.After(landLimit):
		}
		err = n.shutDown()
		close(n.down)
		n.publisher.close()
		n.running.Wait()
		if t, ok := n.transport.(raft.WithClose); ok {
			err = errors.Join(err, t.Close())
		}
		err = errors.Join(err, n.log.close())
		n.durable.sync()
	})
	return err
}
