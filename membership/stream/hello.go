package stream

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// magic follows Prefix and precedes the version, so that other data is not mistaken for a stream of
// another version.
var magic = [2]byte{'W', 'r'}

// Prefix is the first byte of every stream. In a Kafka frame it would start a negative length, and
// a TLS hello starts with 0x16.
const Prefix byte = 0xC7

// version is the version of the hello. Both ends must use the same version. It does not cover the
// data after the hello.
const version byte = 1

// Kind tells what a stream is used for.
type Kind byte

// The kinds of streams.
const (
	Raft    Kind = 1 + iota // the metadata quorum
	Gossip                  // membership
	Call                    // requests to the controller, and requests to join the cluster
	Watch                   // carries no data; its end shows that the process has ended
	Reverse                 // waits until the other end begins a stream on it
	Packets                 // the packets of membership, for a node without a socket for them
	kinds
)

var kindNames = [kinds]string{"", "raft", "gossip", "call", "watch", "reverse", "packets"}

// String returns the name of the kind for logs.
func (k Kind) String() string {
	if k == 0 || k >= kinds {
		return "unknown"
	}
	return kindNames[k]
}

// Identity is how a node identifies itself.
type Identity struct {
	Cluster string // the id of its cluster; empty if the node does not know it yet
	// The configured first voters in a canonical form; empty if they are not configured.
	Quorum      string
	Node        int32    // -1 if the node has no id yet
	Incarnation [16]byte // identifies the process
	CannotDial  bool     // the node can only open streams on Reverse streams
	Generation  Generation
	// Origin tells apart clusters that were bootstrapped with the same id. It is 0 if the node does not know its own yet.
	Origin uint32
}

// Generation tells apart the nodes from before and after a recovery of their cluster. Its upper half
// counts the recoveries, and its lower half is random. It is 0 until the first one.
type Generation uint64

// IsAfter reports whether g has had more recoveries than other.
func (g Generation) IsAfter(other Generation) bool { return g>>32 > other>>32 }

// Next returns the generation after one more recovery.
func (g Generation) Next(random uint32) Generation { return (g>>32+1)<<32 | Generation(random) }

// generationPrefix marks a generation in the hello. It takes the place of Identity.Quorum, which
// matters only until a node knows its cluster, because release 994f6ac rejects further fields.
const generationPrefix = "generation "

// checkGeneration returns an error for a stream between nodes of different generations. Streams of
// kind Call stay possible, so that the nodes can settle which of them continues. So do Reverse streams,
// which carry such calls: the streams on them are checked too.
func checkGeneration(mine, other Identity, kind Kind) error {
	if kind != Call && kind != Reverse && mine.Generation != other.Generation {
		return &Refused{"the cluster was recovered, and only one of the two nodes belongs to the new quorum"}
	}
	return nil
}

// Refused is the error for a stream that the other end has refused.
type Refused struct{ Reason string }

// Error implements error.
func (r *Refused) Error() string { return "refused: " + r.Reason }

// Denied is the error for a stream whose user has no permission to open it. It is not a *Refused,
// because the permission can be given while the node tries again, and because a node that starts
// does not know all permissions yet.
type Denied struct{ Reason string }

// Error implements error.
func (d *Denied) Error() string { return "not permitted: " + d.Reason }

// ErrVersion is wrapped by the error about a node that uses another version of the hello. The error
// is not a *Refused, because the node may be in the middle of an upgrade.
var ErrVersion = errors.New("the other node uses stream version")

// errNoHello reports a stream that does not begin with a valid hello.
var errNoHello = errors.New("the stream does not begin with a valid hello")

// The hello consists of Prefix, magic, version and a uint16 length, followed by kind, flags, nonce,
// node, incarnation, and two strings with a length byte each.
//
// The response consists of a status, magic, version and a uint16 length. With statusWelcome the
// same fields follow and, if there is a key, the proof. With statusRefused and statusDenied the
// reason follows.
const (
	nonceSize = 16
	fixedSize = 2 + nonceSize + 4 + 16
	maxHello  = fixedSize + 2*256 + proofSize
	proofSize = sha256.Size

	keyed      byte = 1 // flag: this end has a key
	cannotDial byte = 2 // flag: Identity.CannotDial
	// flag: the nonce begins with Identity.Origin, because release 994f6ac rejects further fields. 96 bits stay random.
	hasOrigin byte = 4

	statusWelcome byte = 0
	statusRefused byte = 1
	statusDenied  byte = 2
)

// hello is one end's part of the handshake.
type hello struct {
	kind     Kind
	flags    byte
	nonce    [nonceSize]byte
	identity Identity
}

func newHello(kind Kind, key []byte, who Identity) *hello {
	h := &hello{kind: kind, identity: who}
	if len(key) > 0 {
		h.flags = keyed
	}
	if who.CannotDial {
		h.flags |= cannotDial
	}
	rand.Read(h.nonce[:])
	if who.Origin != 0 {
		h.flags |= hasOrigin
		binary.BigEndian.PutUint32(h.nonce[:], who.Origin)
	}
	return h
}

// encode encodes the hello after the byte first.
func (h *hello) encode(first byte) []byte {
	b := []byte{first, magic[0], magic[1], version, 0, 0, byte(h.kind), h.flags}
	b = append(b, h.nonce[:]...)
	b = binary.BigEndian.AppendUint32(b, uint32(h.identity.Node))
	b = append(b, h.identity.Incarnation[:]...)
	quorum := h.identity.Quorum
	if h.identity.Generation != 0 {
		quorum = generationPrefix + strconv.FormatUint(uint64(h.identity.Generation), 10)
	}
	for _, s := range []string{h.identity.Cluster, quorum} {
		s = s[:min(len(s), 255)]
		b = append(append(b, byte(len(s))), s...)
	}
	setLength(b)
	return b
}

// headSize is the size of everything before the body of a frame.
const headSize = 1 + len(magic) + 1 + 2

// setLength sets the length of the body.
func setLength(b []byte) {
	binary.BigEndian.PutUint16(b[headSize-2:], uint16(len(b)-headSize))
}

// readFrame reads a frame whose first byte has been read already.
func readFrame(r io.Reader) ([]byte, error) {
	var head [headSize - 1]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	if [2]byte(head[:2]) != magic {
		return nil, errNoHello
	}
	if head[2] != version {
		return nil, fmt.Errorf("%w %d, this node uses version %d", ErrVersion, head[2], version)
	}
	n := int(binary.BigEndian.Uint16(head[3:]))
	if n > maxHello {
		return nil, errNoHello
	}
	b := make([]byte, n)
	_, err := io.ReadFull(r, b)
	return b, err
}

func parseHello(b []byte) (*hello, error) {
	if len(b) < fixedSize {
		return nil, errNoHello
	}
	h := &hello{kind: Kind(b[0]), flags: b[1], identity: Identity{CannotDial: b[1]&cannotDial != 0}}
	b = b[2:]
	b = b[copy(h.nonce[:], b):]
	if h.flags&hasOrigin != 0 {
		h.identity.Origin = binary.BigEndian.Uint32(h.nonce[:])
	}
	h.identity.Node = int32(binary.BigEndian.Uint32(b))
	b = b[4:]
	b = b[copy(h.identity.Incarnation[:], b):]
	for _, s := range []*string{&h.identity.Cluster, &h.identity.Quorum} {
		if len(b) == 0 || len(b) < 1+int(b[0]) {
			return nil, errNoHello
		}
		*s = string(b[1 : 1+int(b[0])])
		b = b[1+int(b[0]):]
	}
	if len(b) > 0 {
		return nil, errNoHello
	}
	if text, ok := strings.CutPrefix(h.identity.Quorum, generationPrefix); ok {
		if g, err := strconv.ParseUint(text, 10, 64); err == nil && g != 0 && text[0] != '0' {
			h.identity.Quorum, h.identity.Generation = "", Generation(g)
		}
	}
	return h, nil
}

// encodeRefusal encodes the response that refuses a stream. status is statusRefused or
// statusDenied.
func encodeRefusal(status byte, reason string) []byte {
	reason = reason[:min(len(reason), maxHello)]
	b := append([]byte{status, magic[0], magic[1], version, 0, 0}, reason...)
	setLength(b)
	return b
}

// keyProof returns a proof that its creator has the key. It is valid only for these two hellos.
func keyProof(key []byte, side string, parts ...[]byte) []byte {
	m := hmac.New(sha256.New, key)
	m.Write([]byte(side))
	for _, p := range parts {
		m.Write(binary.BigEndian.AppendUint32(nil, uint32(len(p))))
		m.Write(p)
	}
	return m.Sum(nil)
}

// otherCluster begins the reason of a refusal in every version. Only the text is transmitted.
const otherCluster = "this node belongs to cluster "

// CheckOrigin returns an error if two nodes are known to come from different bootstraps.
func CheckOrigin(mine, other Identity) error {
	if mine.Origin != 0 && other.Origin != 0 && mine.Origin != other.Origin {
		return errors.New(otherCluster + mine.Cluster + ", but the other node to one that was bootstrapped separately with that id")
	}
	return nil
}

// identityMismatch returns why two nodes do not belong together, or "". mine is the node that
// reports the reason.
func identityMismatch(mine, other Identity, kind Kind) string {
	switch {
	case mine.Cluster != "" && other.Cluster != "":
		if mine.Cluster != other.Cluster {
			return fmt.Sprintf(otherCluster+"%s, not %s", mine.Cluster, other.Cluster)
		}
		if err := CheckOrigin(mine, other); err != nil {
			return err.Error()
		}
		return ""
	case kind == Call: // a node that asks to join does not know the cluster yet
		return ""
	case mine.Quorum == "" || other.Quorum == "":
		return "one of the two nodes belongs to no cluster yet, and waits for an active controller to admit it"
	case mine.Quorum != other.Quorum:
		return "one of the two nodes belongs to no cluster yet, and their " +
			"controller.quorum.voters differ"
	}
	return ""
}
