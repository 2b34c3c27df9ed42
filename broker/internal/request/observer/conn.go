package observer

import (
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/replication/partition"
	"weir/internal/report/findings"
)

// maxPerConn limits each of the maps of a connection.
const maxPerConn = 4096

var seed = maphash.MakeSeed()

// Conn is what the observer knows about a connection. The zero value is ready for Identify.
type Conn struct {
	who atomic.Pointer[identity]

	mu sync.Mutex
	// These fields keep a steady producer away from Observer.mu.
	producer     int64 // of the last batch
	hasProducer  bool
	records      int   // of that producer
	round        int64 // in which samples were taken
	samples      int
	plainRecords int // without a producer id
	plainTopic   string
	// delivered has the last Fetch that got records, since the round deliveredSince.
	delivered      map[partition.ID]delivery
	deliveredSince int64
	isClosed       bool // a Fetch can finish later
	// committed has the topics that the client reads with read_committed. A change needs both locks.
	committed map[topicKey]struct{}

	// These fields are guarded by Observer.mu.
	members map[memberKey]struct{}
	left    map[uint64]findings.Timeout // by the hash of the group; see Departed
}

// delivery is the offset of a Fetch, and the partition's high watermark in its response.
type delivery struct{ offset, end int64 }

type identity struct {
	findings.Client
	rawID  string // the beginning of the client id
	slot   uint8  // in Observer.watchUntil
	peer   Peer
	serial uint64 // unique, from 1
}

var serials atomic.Uint64

// Peer tells whether a client has closed its connection.
type Peer interface{ HasClosed() bool }

// Identify sets the client of a connection. Call it before any method that takes c. peer may be nil.
func (c *Conn) Identify(clientID []byte, host, software string, peer Peer) {
	clientID = clientID[:min(len(clientID), 256)] // more than findings.Client keeps
	if who := c.who.Load(); who != nil && who.rawID == string(clientID) {
		return
	}
	who := &identity{rawID: string(clientID), peer: peer, serial: serials.Add(1)}
	who.Client = findings.NewClient(who.rawID, host, software)
	who.slot = uint8(maphash.Comparable(seed, [2]string{who.ID, who.Host}))
	c.who.Store(who)
}

// Recognize completes the client of a connection: see findings.Client.Recognize.
func (c *Conn) Recognize(q *kmsg.JoinGroupRequest, usedVersion0 bool) {
	who := c.who.Load()
	if software := who.Recognize(q, usedVersion0); software != who.Software {
		known := *who
		known.Software = software
		c.who.Store(&known)
	}
}

// Client returns the client of an identified connection.
func (c *Conn) Client() findings.Client { return c.who.Load().Client }

// isOpen also notices a close while a JoinGroup waits, when the server does not read.
func (c *Conn) isOpen() bool {
	peer := c.who.Load().peer
	return peer == nil || !peer.HasClosed()
}

// Closed removes what belongs to a connection.
func (o *Observer) Closed(c *Conn) {
	if c.who.Load() == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	o.mu.Lock()
	defer o.mu.Unlock()
	c.isClosed = true
	o.forgetMembers(c)
	delete(o.committedReaders, c)
	delete(o.consumers, c)
	if 0 < c.plainRecords && c.plainRecords < findings.FewRecords && o.cfg.Image().Topic(c.plainTopic) != nil {
		// Each broker counts for itself, because nothing relates a producer's connections.
		o.rules.NoteProducerUse(o.cfg.Now(), findings.ProducerUse{
			ID: -int64(c.who.Load().serial), Client: c.Client(), Topic: c.plainTopic, Records: c.plainRecords, IsClosed: true,
		})
		o.wake()
	}
	if c.hasProducer && c.records < findings.FewRecords {
		o.addUse(findings.ProducerUse{ID: c.producer, Client: c.Client(), IsClosed: true})
		o.wake()
	}
}
