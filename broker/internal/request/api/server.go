package api

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/fault"
	"weir/broker/internal/replication/partition"
	"weir/broker/internal/request/fetch"
	"weir/broker/internal/request/observer"
	"weir/broker/internal/request/share"
	"weir/broker/internal/request/stale"
	"weir/broker/internal/request/telemetry"
	"weir/config"
	"weir/controller"
	"weir/internal/report/audit"
	"weir/internal/report/grouphistory"
	"weir/internal/report/scrub"
	"weir/internal/sys/budget"
	"weir/internal/sys/steady"
	"weir/protocol"
	"weir/protocol/record"
	"weir/protocol/release"
	"weir/schema/remote"
	"weir/security/acl"
)

// Server holds what the handlers need. Set all fields before the first call, and do not change them
// afterwards. Handlers run concurrently.
type Server struct {
	NodeID int32
	Image  func() *controller.Image // returns the latest published image, never nil
	// Config has the settings that the broker was started with; nil means all defaults.
	Config *config.Static

	Authorizer Authorizer
	ClusterID  string
	Controller Controller
	Replicas   Replicas
	// Scrub returns the state of the last requested scrub. With start, it first starts one.
	Scrub func(start bool) scrub.Report
	// ReadAt reads the file of a record.Piece.
	ReadAt func(fd int, b []byte, pos int64) (int, error)
	// Clean runs retention and compaction on a replica now.
	Clean  func(ctx context.Context, id partition.ID) error
	Faults *fault.Set // of the control API; nil without it
	// Rebalances returns the ended rebalances of a group, oldest first. It may be nil.
	Rebalances func(group string) []grouphistory.Rebalance
	// Stale recognizes offsets from before a reset. It may be nil.
	Stale *stale.Tracker
	// Observer finds the mistakes of clients. It may be nil.
	Observer *observer.Observer
	Groups   Groups
	Txns     Txns
	Shares   ShareState
	// ShareGroups delivers records to share groups.
	ShareGroups *share.Manager
	Sessions    *fetch.Cache // incremental fetch sessions
	Telemetry   *telemetry.Clients

	FetchMaxBytes int32 // fetch.max.bytes
	QuickTiming   bool  // test.timing=quick: see quick_timing.go
	KafkaTiming   bool  // a test broker with test.timing=kafka: see savesRetry
	// Budget limits the memory of responses. With it, a Sink also gets pieces with a record.Source.
	// Nil means no limit.
	Budget *budget.Budget

	// TxnVerifier verifies a transaction before its first batch is appended. Nil means that there
	// are no transactions.
	TxnVerifier TxnVerifier
	// OffsetMarkers ends transactions in partitions of __consumer_offsets. Nil means that there is
	// no group coordinator.
	OffsetMarkers OffsetMarkers
	// HoldsTxn reports whether a producer's marker must wait until a recovery has settled its open transaction in a
	// partition. For its records, coordinatorEpoch is math.MaxInt32. It may be nil.
	HoldsTxn func(id partition.ID, producerID int64, coordinatorEpoch int32) bool

	// Source knows the cluster that this one follows; nil if there is none.
	Source Source

	// Schemas knows the schema ids in records; nil if there is no schema registry.
	Schemas SchemaRegistry
	// SchemaClient reaches that registry, for the control API. SchemaTopic is its topic, or "" if that
	// may be in another cluster.
	SchemaClient remote.Config
	SchemaTopic  string
	// Registry is the schema registry in this process, for clients that look for one.
	Registry protocol.RegistryReport

	Now   func() time.Time
	NewID func() protocol.UUID // returns a random id
	Log   *slog.Logger

	Audit *audit.Log // may be nil
	// Background runs f, and the broker's stop cancels ctx and waits for f. Only Audit needs it.
	Background func(f func(ctx context.Context))

	LeaderID func() int32 // returns the active controller, or -1 if it is not known; may be nil
	// MayLackMetadata reports whether this node is out of contact with the active controller, or is
	// catching up after that. It may be nil.
	MayLackMetadata func() bool
	// Controllers returns the voters of the metadata quorum, with the addresses at which clients
	// reach them on a controller listener. It may ask the other nodes, and returns within a second.
	// Brokers without a controller listener never call it.
	Controllers func(ctx context.Context, listener string) []protocol.NodeEndpoint
	// Survey responds to a DescribeQuorum that asks for the nodes' health, within two seconds and
	// without the controller. It may be nil.
	Survey func(ctx context.Context, q *kmsg.DescribeQuorumRequest) kmsg.Response
	// CheckListeners returns an error if the listeners of this broker cannot use altered settings.
	// It may read files. Nil allows all settings.
	CheckListeners func(settings *config.Layers) error
	NodeUsers      []string // the SCRAM users as which nodes log in to each other
	Loggers        Loggers  // the loggers whose levels clients can change; nil means none
	// LoginUsers returns the users in the SCRAM login modules of all running nodes, which it asks. It may be nil.
	LoginUsers func(context.Context) []protocol.ConfiguredUser

	// CatchUp waits briefly until the image is recent enough to answer a request, and reports
	// whether it is. It does not wait if no other node can know more. Nil means never.
	CatchUp func(enough func(img *controller.Image) bool) bool

	// OlderRecords counts the older records of a topic: all that clients can read, and those that
	// this broker has in its own logs. source says where the others are, unless the topic's
	// settings do. Nil means that this broker has no older records.
	OlderRecords func(topic string) (source string, all, here int64)

	// Release is the release of Kafka that the broker emulates, or nil.
	Release *release.Release

	// Starting is this broker while it waits for other nodes, and otherwise nil. Image may then be outdated or
	// empty, and only the keys of ServedEarly work.
	Starting *controller.Broker

	versions  versionsCache
	protocols groupProtocols
	producers producerIDs
	created   creations

	streamsTopics streamsTopics
	fetchChecks   fetchChecks
	fetchOps      bySize       // not global: channels and timers cannot leave a synctest bubble
	quickPolls    atomic.Int32 // those that wait now: see quickInterval
	// memberSessions has a *Session for each open connection that group members use.
	memberSessions sync.Map
}

// Controller sends requests to the active controller, which may be on another node.
type Controller interface {
	// Submit sends a request to the active controller. It returns the response when this node's
	// image includes the resulting records. The error is a protocol.Code, such as NOT_CONTROLLER or
	// REQUEST_TIMED_OUT, that stands for the whole request.
	Submit(ctx context.Context, req kmsg.Request) (kmsg.Response, error)
}

// Authorizer reports whether a session may do an operation on a resource. It must not block.
type Authorizer interface {
	Authorize(s *Session, op acl.Operation, r acl.Resource, name string) bool
	// AuthorizeSome reports whether a session may do op on at least one resource of a type.
	AuthorizeSome(s *Session, op acl.Operation, r acl.Resource) bool
}

// AllowAll is the Authorizer of a broker without ACLs.
type AllowAll struct{}

// Authorize returns true.
func (AllowAll) Authorize(*Session, acl.Operation, acl.Resource, string) bool { return true }

// AuthorizeSome returns true.
func (AllowAll) AuthorizeSome(*Session, acl.Operation, acl.Resource) bool { return true }

// Session describes the client of a connection. All requests of the connection have the same
// pointer.
type Session struct {
	ListenerName     string
	SecurityProtocol int16
	Principal        string // such as "User:ANONYMOUS"
	RemoteHost       string
	RemotePort       string
	ByToken          bool // the client logged in with a delegation token
	OnController     bool // the listener is one of controller.listener.names
	SoftwareName     string
	SoftwareVersion  string
	Service          string // the HTTP service that has opened the connection for its caller, or ""
	Login            Login  // nil if the listener has no SASL
	// Peer tells whether the client has closed the connection, which the server notices only after
	// the pending responses. It is nil if the system cannot tell.
	Peer interface{ HasClosed() bool }

	isControl bool        // the control API, which has all permissions
	sharing   atomic.Bool // the client has opened a share session
	measured  atomic.Bool // the client has used the APIs for client metrics
	produces  waitingProduces
	// when the connection last waited for newer metadata without success, by steady.Ms; atomic
	// because waiting Produce requests run concurrently
	waitedInVain atomic.Int64
	deliveredMs  atomic.Int64           // when it last got records, by steady.Ms, plus one; 0 if never
	request      atomic.Pointer[string] // the name of the latest request, for the audit trail
	commits      commitHistory
	olderTurns   olderTurns
	follower     followerState
	interrupt    interruptState
	members      connectionMembers
	hooks        sessionHooks
	usedVersion0 bool // of ApiVersions, which helps to recognize the client
}

// User returns the name in the principal, without its type.
func (s *Session) User() string {
	_, user, _ := strings.Cut(s.Principal, ":")
	return user
}

// Disconnected removes the data that belongs to a connection: share sessions, group members' use of
// it, the client's metrics, and the fetch session of a follower, which never continues it elsewhere.
func (s *Server) Disconnected(who *Session) {
	if id := who.follower.fetchSession.Load(); id != 0 {
		s.Sessions.Remove(id)
	}
	if who.members.keys != nil {
		s.memberSessions.Delete(who)
	}
	s.onDisconnected(who)
	if who.sharing.Load() {
		s.ShareGroups.Disconnected(who)
	}
	if who.measured.Load() {
		s.Telemetry.Disconnected(who)
	}
}

// Call is one request. Body and its slices alias the frame. They are valid until the handler
// returns, even if it returns a Pending, so copy what is needed longer.
type Call struct {
	Header   protocol.Header
	Session  *Session
	Body     kmsg.Request
	Received time.Time
	Room     Room         // nil means that there is no limit
	Quota    Quota        // nil means that there are no quotas
	Faults   *fault.State // nil means that the request meets no faults

	injection *injection // set for a Fetch, ShareFetch or ShareAcknowledge while Faults is active
}

// Quota is the fetch quota of the client that sent the request. It is valid until the response is
// built.
type Quota interface {
	// MaxFetch returns the number of bytes that a fetch may return without exceeding the quota,
	// whatever was fetched before.
	MaxFetch() int32
	// Fetched charges bytes that are about to be sent. If it returns more than 0, the quota is
	// exceeded and the bytes are not charged. The response must then be empty, and tell the client
	// to wait for that many milliseconds.
	Fetched(bytes int) int32
	// Sent charges bytes that the client gets in any case. It returns how long the client must wait
	// before its next request, in milliseconds.
	Sent(bytes int) int32
}

// Response is the result of a handler. It is one of:
//
//	nil            nothing is sent (Produce with acks=0)
//	kmsg.Response  encoded by AppendTo
//	*Pending       not yet
//	Streamed       encodes itself (Produce, Fetch, ShareFetch)
type Response any

// Streamed is a response that encodes itself. Stream is called at most once. Release is called
// once, even if Stream was not.
type Streamed interface {
	// Stream writes the whole frame, including its length. Data that it passes to w must not change
	// until Release.
	Stream(correlationID int32, w Sink) error
	Release()
	Held() int            // estimated memory until Release, in bytes, without records
	Records() int         // bytes of records that are in memory until Release
	SetThrottle(ms int32) // sets the throttle time in milliseconds
}

// Sink receives the bytes of a Streamed response.
type Sink interface {
	Bytes(b []byte)
	Data(d *record.Data) error
}

// Revocable is a response with an effect that is useless unless the client learns of it.
type Revocable interface {
	// Revoke is called before Release if the response was not sent.
	Revoke()
}

// Pending is a response that is not ready yet. Wait is called once, after all earlier responses are
// written or the connection is closed. It returns when the response is ready, or when ctx is done
// because the connection is closed. The request's effects must be visible when Wait returns: the
// connection's next request starts then. Only a Produce starts earlier, after a Produce or Fetch.
type Pending struct {
	Wait func(ctx context.Context) (Response, error)
	Held int // the memory that it holds beyond the decoded request, in bytes
	// Poll is set if the wait may end at any time without an error. Held is then all that the request
	// holds while it waits.
	Poll LongPoll
}

// LongPoll is a request that waits for records. Its methods are valid until Pending.Wait has returned.
type LongPoll interface {
	// EndWait has the effect of the request's deadline. It does not block, and is called at most once.
	EndWait()
	// MaxWait returns how long the client has asked to wait.
	MaxWait() time.Duration
	// IdleFor returns the time since the connection has last received records.
	IdleFor() time.Duration
}

// Handler answers one request. An error closes the connection and is logged once. Errors for the
// client belong in the response.
type Handler func(s *Server, c *Call) (Response, error)

// Row registers the handler of an API key. The name, versions and listeners of the key are in
// protocol.APIs.
type Row struct {
	Key    int16
	Handle Handler
}

// handle converts a handler for one request type to a Handler.
func handle[Q kmsg.Request](f func(s *Server, c *Call, q Q) (Response, error)) Handler {
	return func(s *Server, c *Call) (Response, error) {
		return f(s, c, c.Body.(Q))
	}
}

// vainPause is how long a connection does not wait for newer metadata after it has waited without
// success, in milliseconds. A client may keep requesting a topic that does not exist, and its other
// requests on the connection should not be delayed each time.
const vainPause = 10_000

// catchUp waits for new metadata, because the client may know a topic from another node that this
// node does not know yet. This takes a few milliseconds, while clients pause for 100 ms or more
// after an error. Only the connection of the request waits.
func (s *Server) catchUp(c *Call, enough func(img *controller.Image) bool) bool {
	if s.CatchUp == nil || !s.savesRetry(c.Session) || steady.Ms(s.Now())-c.Session.waitedInVain.Load() < vainPause {
		return false
	}
	if s.CatchUp(enough) {
		return true
	}
	c.Session.waitedInVain.Store(steady.Ms(s.Now()))
	return false
}
