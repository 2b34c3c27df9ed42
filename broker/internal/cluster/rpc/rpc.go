package rpc

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"weir/config"
	"weir/internal/net/handshake"
	"weir/membership/stream"
	"weir/protocol"
)

// Kind is the type of a call. Nodes of different versions send these values to each other, so they
// must not change.
type Kind byte

// The kinds of calls. Package forward handles requests, package broker handles KafkaData, Repair,
// Findings, Recover and Outcomes, and package quorum handles the others.
const (
	Request       Kind = 1 // a Kafka request that the active controller has to decide
	Presence      Kind = 2 // a node reports that it is running, or asks to join the cluster
	Status        Kind = 3 // how much of the metadata a node has
	ClientRequest Kind = 4 // a Request together with the client that has sent it
	KafkaData     Kind = 5 // what a node has of a cluster of Apache Kafka, before its first start
	Repair        Kind = 6 // intact batches for a damaged replica
	Findings      Kind = 7 // facts about clients
	Recover       Kind = 8 // the changes for a stopped node that has offered to take part in a recovery
	Outcomes      Kind = 9 // what transaction coordinators know about the transactions that a recovery has left open
)

// A call is sent as its uint32 length, the kind, and the request. The response is its uint32
// length, a status byte, and the content. If the status is not answered, the content is the text of
// an error. A stream has only one call in progress at a time.
const (
	answered byte = 0
	failed   byte = 1
)

// ErrStarting is the response to a call that a node cannot handle yet.
var ErrStarting = errors.New("the node is starting")

// Handler answers calls of one kind. It appends the response to dst.
type Handler func(dst, question []byte, from stream.Identity) ([]byte, error)

// Config has the settings and dependencies of Calls.
type Config struct {
	Settings    *config.Static
	Endpoints   []config.Listener // of this node, with the ports that were bound
	NodeID      int32
	Incarnation protocol.UUID // of this process
	// Authorizes is set if this node has an authorizer, which decides by ACLs who may open streams.
	// Until Serve is called, the ACLs may be missing or old.
	Authorizes bool
	// Dial and Connect are those of stream.Config.
	Dial, Connect func(ctx context.Context, network, address string) (net.Conn, error)
	// Met is called when this node has opened a stream to another node.
	Met func(node int32, incarnation protocol.UUID)
	// Redirected is called by NoteRedirect. It may be nil.
	Redirected func(from, leader string)
	Log        *slog.Logger
}

// Calls opens and accepts streams between nodes. It is safe for concurrent use.
type Calls struct {
	Raft    *stream.Listener // the streams of the metadata quorum
	Gossip  *stream.Listener // the streams of membership
	Packets *stream.Listener // the streams that carry the packets of membership

	hub      *stream.Hub
	log      *slog.Logger
	maxBytes int    // limit for a request or response: socket.request.max.bytes
	listener string // the name of the listener that other nodes connect to

	isOnlyController bool // this node is only a controller
	onController     bool // see OnController
	secured          bool // other nodes have to log in to this node, as to a broker
	checksLogins     bool // other nodes log in to this node with SASL
	authorizes       bool // see Config
	reverse          *reverseStreams
	met              func(int32, protocol.UUID)
	redirected       func(from, leader string)

	origin       func() (tag uint32, isPending bool)
	copies       copies
	generations  generations
	voters       string // see votersHash
	incarnation  protocol.UUID
	place        atomic.Pointer[place] // nil until this node belongs to a cluster
	clusterKnown chan struct{}         // closed when the cluster's id is known

	otherClusters otherClusters

	handlers atomic.Pointer[map[Kind]Handler] // nil while the node is starting
	early    atomic.Pointer[map[Kind]Handler] // used until then
}

// New returns Calls. Until SetHandlers is called, it only tells other nodes the identity of this
// node.
func New(c Config) *Calls {
	e, address := nodeEndpoint(&c)
	x := &Calls{
		isOnlyController: c.Settings.HasRole("controller") && !c.Settings.HasRole("broker"),
		onController:     e.Controller,
		secured:          !e.Controller && e.Protocol != config.Plaintext,
		checksLogins:     e.Protocol == config.SASLPlaintext || e.Protocol == config.SASLSSL,
		met:              c.Met,
		origin:           func() (uint32, bool) { return 0, false },
		redirected:       c.Redirected,
		Raft:             stream.Listen(stream.Raft),
		Gossip:           stream.Listen(stream.Gossip),
		Packets:          stream.Listen(stream.Packets),
		authorizes:       c.Authorizes,
		log:              c.Log,
		maxBytes:         c.Settings.Int("socket.request.max.bytes"),
		listener:         e.Name,
		voters:           votersHash(c.Settings),
		incarnation:      c.Incarnation,
		clusterKnown:     make(chan struct{}),
		reverse:          newReverseStreams(),
	}
	x.hub = stream.New(stream.Config{
		Key:          []byte(c.Settings.String("cluster.key")),
		Identity:     x.identity,
		Dial:         c.Dial,
		Connect:      c.Connect,
		Address:      address,
		Joining:      x.clusterKnown,
		OtherCluster: x.reportOtherCluster,
		Admit:        x.admitStream,
		Handle: map[stream.Kind]func(net.Conn, stream.Identity){
			stream.Raft:    x.Raft.Deliver,
			stream.Gossip:  x.Gossip.Deliver,
			stream.Packets: x.Packets.Deliver,
			stream.Call:    x.answerCalls,
			stream.Watch:   WaitForEnd,
		},
	})
	x.Raft.Serve(x.hub)
	x.Gossip.Serve(x.hub)
	x.Packets.Serve(x.hub)
	return x
}

// Listener returns the name of the listener that other nodes connect to.
func (x *Calls) Listener() string { return x.listener }

// OnController reports whether that listener is a controller listener.
func (x *Calls) OnController() bool { return x.onController }

// Address returns the host:port that other nodes connect to.
func (x *Calls) Address() string { return x.hub.Address() }

// Accept handles a connection that another node has opened. read has the bytes that were already
// read from it. Accept returns when the stream has ended.
func (x *Calls) Accept(nc net.Conn, read []byte) error { return x.hub.Accept(nc, read) }

// Deny answers a connection of a user who may not act as a node. The other end gets the reason.
// Deny returns true if the other end needs no permission, because this node keeps Reverse streams
// open to it or to the leader.
func (x *Calls) Deny(nc net.Conn, read []byte, reason string) bool {
	x.hub.Deny(nc, read, reason)
	select {
	case <-x.clusterKnown:
		return x.authorizes && x.reverse.starting.Err() == nil
	default:
		return false
	}
}

// Serve ends the time in which other nodes may reach this node only on streams that it has opened
// to them. From now on, its authorizer knows the ACLs of the cluster.
func (x *Calls) Serve() { x.reverse.endStart() }

// SetHandlers registers the handlers of calls. Until then, other nodes get the answer that this
// node is starting.
func (x *Calls) SetHandlers(handlers map[Kind]Handler) { x.handlers.Store(&handlers) }

// SetEarlyHandlers registers the handlers of calls that the node answers while it is starting.
func (x *Calls) SetEarlyHandlers(handlers map[Kind]Handler) { x.early.Store(&handlers) }

// CloseListeners stops accepting streams of the quorum and of gossip. This node can still open
// streams.
func (x *Calls) CloseListeners() {
	x.Raft.Close()
	x.Gossip.Close()
	x.Packets.Close()
}

// Close ends all streams.
func (x *Calls) Close() {
	x.reverse.close()
	x.hub.Close()
}

// callTimeout limits one call to a node.
const callTimeout = 5 * time.Second

// whoIsTimeout limits the time to find out which node has an address.
const whoIsTimeout = time.Second

// Call sends a call to the node at an address. Both the request and the response are JSON.
func (x *Calls) Call(ctx context.Context, address string, kind Kind, question, answer any) error {
	return x.CallWithin(ctx, callTimeout, address, kind, question, answer)
}

// CallWithin is Call with another timeout. The handshake keeps its own.
func (x *Calls) CallWithin(ctx context.Context, timeout time.Duration, address string, kind Kind, question, answer any) error {
	ctx, cancel := handshake.WithTimeout(ctx, timeout)
	defer cancel()
	nc, err := x.Open(ctx, address)
	if err != nil {
		return err
	}
	defer nc.Close()
	return x.exchangeJSON(ctx, nc, address, kind, question, answer)
}

// CallAnyCluster is Call for a node that may belong to another cluster. Only ctx limits it.
func (x *Calls) CallAnyCluster(ctx context.Context, address string, kind Kind, question, answer any) error {
	nc, err := x.hub.OpenToAnyCluster(ctx, address)
	if err != nil {
		return err
	}
	defer nc.Close()
	return x.exchangeJSON(ctx, nc, address, kind, question, answer)
}

func (x *Calls) exchangeJSON(ctx context.Context, nc net.Conn, address string, kind Kind, question, answer any) error {
	text, err := json.Marshal(question)
	if err != nil {
		return err
	}
	body, err := x.Exchange(ctx, nc, append(NewCall(kind), text...))
	if err != nil {
		return fmt.Errorf("%s: %w", address, err)
	}
	return json.Unmarshal(body, answer)
}

// WhoIs returns the identity of the node at an address.
func (x *Calls) WhoIs(ctx context.Context, address string) (stream.Identity, error) {
	ctx, cancel := handshake.WithTimeout(ctx, whoIsTimeout)
	defer cancel()
	nc, who, err := x.openStream(ctx, stream.Call, address)
	if err == nil {
		nc.Close()
	}
	return who, err
}

// openStream opens a stream to a node. If the node cannot open streams to this one, openStream also
// keeps some open in the other direction.
func (x *Calls) openStream(
	ctx context.Context, kind stream.Kind, address string,
) (net.Conn, stream.Identity, error) {
	nc, who, err := x.hub.Open(ctx, kind, address)
	x.copies.noteResident(address, who, err)
	if cluster, _, _ := x.Cluster(); cluster != "" && who.Cluster == cluster && who.Generation != x.Generation() &&
		kind == stream.Watch {
		x.NoteOtherGeneration(address)
	}
	if err == nil {
		x.noteReached(address, who)
	}
	return nc, who, err
}

// noteReached is called when the node at an address has responded.
func (x *Calls) noteReached(address string, who stream.Identity) {
	if x.met != nil {
		x.met(who.Node, protocol.UUID(who.Incarnation))
	}
	switch {
	case who.CannotDial && x.secured:
		x.reverse.keepOpen(x.reverse.ctx, x, address, who.Incarnation)
	case who.CannotDial || x.authorizes || x.checksLogins || x.secured:
		x.reverse.keepOpen(x.reverse.starting, x, address, who.Incarnation)
	}
}

// NoteRedirect is called when the node at an address has responded with the leader's address.
func (x *Calls) NoteRedirect(from, leader string) {
	if x.redirected != nil {
		x.redirected(from, leader)
	}
}

// Watch opens a stream on which nothing is sent. The stream ends when the process at the other end
// ends.
func (x *Calls) Watch(ctx context.Context, address string) (net.Conn, stream.Identity, error) {
	return x.openStream(ctx, stream.Watch, address)
}

// WaitForEnd returns when a stream that Watch has opened ends, at either end.
func WaitForEnd(nc net.Conn, _ stream.Identity) {
	var one [1]byte
	nc.Read(one[:])
}

// Open opens a stream for several calls of Exchange.
func (x *Calls) Open(ctx context.Context, address string) (net.Conn, error) {
	nc, _, err := x.openStream(ctx, stream.Call, address)
	return nc, err
}

// OpenTo is like Open, but fails if another node has the address now.
func (x *Calls) OpenTo(ctx context.Context, node int32, address string) (net.Conn, error) {
	nc, who, err := x.openStream(ctx, stream.Call, address)
	if err == nil && who.Node != node {
		nc.Close()
		return nil, fmt.Errorf("%s is the address of node %d, not %d", address, who.Node, node)
	}
	return nc, err
}

// NewCall returns the beginning of a call for Exchange. The caller appends the request.
func NewCall(kind Kind) []byte { return []byte{0, 0, 0, 0, byte(kind)} }

// Exchange sends a call that Start has begun, and returns the response. After an error, the caller
// must close the stream.
func (x *Calls) Exchange(ctx context.Context, nc net.Conn, call []byte) ([]byte, error) {
	stop := context.AfterFunc(ctx, func() { nc.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	if _, err := nc.Write(setLength(call)); err != nil {
		return nil, err
	}
	status, body, err := x.readMessage(nc)
	switch {
	case err != nil:
		return nil, err
	case status != answered:
		return nil, errors.New(string(body))
	case !stop():
		return nil, ctx.Err()
	}
	return body, nil
}

// setLength writes the length of a call or response into its first bytes.
func setLength(b []byte) []byte {
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// readMessage reads a call or response. It allocates memory only as the bytes arrive.
func (x *Calls) readMessage(r io.Reader) (first byte, body []byte, err error) {
	var head [5]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	n := int64(binary.BigEndian.Uint32(head[:])) - 1
	if n < 0 || n > int64(x.maxBytes) {
		return 0, nil, fmt.Errorf("%w: a call of %d bytes; the size must be 0 to "+
			"%d (socket.request.max.bytes)", protocol.ErrMalformed, n, x.maxBytes)
	}
	body, err = io.ReadAll(io.LimitReader(r, n))
	if err == nil && int64(len(body)) < n {
		err = io.ErrUnexpectedEOF
	}
	return head[4], body, err
}

// answerCalls answers the calls of another node until that node closes the stream.
func (x *Calls) answerCalls(nc net.Conn, from stream.Identity) {
	for {
		kind, question, err := x.readMessage(nc)
		if err != nil {
			if errors.Is(err, protocol.ErrMalformed) {
				x.log.Warn("cannot read an RPC from another node", "remote", nc.RemoteAddr().String(),
					"node", from.Node, "error", err.Error())
			}
			return
		}
		answer, err := x.handleCall(Kind(kind), question, from)
		if err != nil {
			answer = append([]byte{0, 0, 0, 0, failed}, err.Error()...)
		}
		if _, err := nc.Write(setLength(answer)); err != nil {
			return
		}
	}
}

func (x *Calls) handleCall(kind Kind, question []byte, from stream.Identity) ([]byte, error) {
	handlers := x.handlers.Load()
	isStarting := handlers == nil
	if isStarting {
		handlers = x.early.Load()
	}
	if isStarting && (handlers == nil || (*handlers)[kind] == nil) {
		return nil, ErrStarting
	}
	if from.Generation != x.Generation() && kind != Presence && kind != Status && kind != Recover {
		return nil, errors.New("the cluster was recovered, and only one of the two nodes belongs to the new quorum")
	}
	if err := stream.CheckOrigin(x.identity(), from); err != nil { // the stream can be older than this node's cluster
		return nil, err
	}
	if err := x.admitCall(kind, from); err != nil {
		return nil, err
	}
	handle := (*handlers)[kind]
	if handle == nil {
		return nil, fmt.Errorf("unknown call %d", kind)
	}
	return handle([]byte{0, 0, 0, 0, answered}, question, from)
}
