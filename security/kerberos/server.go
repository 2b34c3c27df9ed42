//go:build !weir_lean

package kerberos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/chksumtype"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"

	"weir/security"
	"weir/security/sasl"
)

// maxSkew is how much the clocks of client and server may differ.
const maxSkew = 5 * time.Minute

// Server checks the tickets of clients. It needs the keytab of its principal, and no KDC. It is
// safe for concurrent use.
type Server struct {
	principal *types.PrincipalName // nil: every principal of the keytab
	names     *security.KerberosNames
	replays   replays

	path string
	lock sync.Mutex
	info os.FileInfo // of the keytab when it was read
	keys *keytab.Keytab
}

// NewServer reads the options keyTab and principal of the login module, and
// sasl.kerberos.principal.to.local.rules.
func NewServer(c Config) (*Server, error) {
	if err := c.check(); err != nil {
		return nil, err
	}
	realms, err := c.readRealms()
	if err != nil {
		return nil, err
	}
	s := &Server{path: c.keytabPath(), replays: replays{seen: map[[16]byte]time.Time{}}}
	if name := c.option("principal"); name != "" && name != "*" {
		user, _ := splitPrincipal(name, realms)
		principal, _ := types.ParseSPNString(user)
		s.principal = &principal
	}
	rules := []string{"DEFAULT"}
	if text, ok := c.Get("sasl.kerberos.principal.to.local.rules"); ok && strings.TrimSpace(text) != "" {
		rules = nil
		for rule := range strings.SplitSeq(text, ",") {
			rules = append(rules, strings.TrimSpace(rule))
		}
	}
	if s.names, err = security.NewKerberosNames(rules, realms.LibDefaults.DefaultRealm); err != nil {
		return nil, err
	}
	_, err = s.currentKeys()
	return s, err
}

// currentKeys reads the keytab again if the file has changed.
func (s *Server) currentKeys() (*keytab.Keytab, error) {
	s.lock.Lock()
	defer s.lock.Unlock()
	info, err := os.Stat(s.path)
	if err != nil {
		return s.keys, errorUnless(s.keys != nil, fmt.Errorf("keytab: %w", err))
	}
	if s.info != nil && os.SameFile(info, s.info) && info.ModTime().Equal(s.info.ModTime()) {
		return s.keys, nil
	}
	keys, err := keytab.Load(s.path)
	if err != nil {
		return s.keys, errorUnless(s.keys != nil, fmt.Errorf("keytab %s: %w", s.path, err))
	}
	s.keys, s.info = keys, info
	return keys, nil
}

// errorUnless returns err, or nil if the old state can stay in use.
func errorUnless(canGoOn bool, err error) error {
	if canGoOn {
		return nil
	}
	return err
}

// Begin starts a login.
func (s *Server) Begin() sasl.Exchange { return &exchange{server: s} }

// ReadUser returns the user of a client's first message. It is for logins at another server that
// has the same keytab, and returns nil if that server cannot accept the message.
func (s *Server) ReadUser(message []byte) *sasl.Identity {
	e := &exchange{server: s}
	if _, _, err := e.Step(message); err != nil {
		return nil
	}
	return &sasl.Identity{Name: e.user, HasUnknownGroups: true}
}

// exchange is one login.
type exchange struct {
	server   *Server
	step     int
	user     string
	key      types.EncryptionKey // signs the messages after the ticket
	sequence int64               // of the server's next signed message
}

// Step implements sasl.Exchange. The client sends its ticket, an empty message if it wants to
// authenticate the server too, and its choice of a security layer.
func (e *exchange) Step(token []byte) (answer []byte, who *sasl.Identity, err error) {
	defer func() { // the library decodes what anyone can send
		if p := recover(); p != nil {
			answer = nil
			who = nil
			err = &sasl.Refusal{Reason: "the Kerberos message is malformed"}
		}
	}()
	e.step++
	switch e.step {
	case 1:
		answer, err = e.accept(token)
	case 2:
		answer, err = e.offer()
	case 3:
		var choice []byte
		choice, err = unwrap(token, e.key, false)
		if err == nil && (len(choice) < len(layers) || choice[0] != onlyAuthentication) {
			err = errors.New("the client wants to encrypt messages with Kerberos: use TLS")
		}
		if err == nil {
			return []byte{}, &sasl.Identity{Name: e.user, HasUnknownGroups: true}, nil
		}
	default:
		err = errors.New("the client has sent too many messages")
	}
	if err != nil {
		return nil, nil, &sasl.Refusal{Reason: "Kerberos: " + err.Error()}
	}
	return answer, nil, nil
}

// offer tells the client which security layers the server has.
func (e *exchange) offer() ([]byte, error) {
	e.step = 2
	return wrap(layers, e.key, e.sequence, true)
}

// accept checks the client's ticket.
func (e *exchange) accept(token []byte) ([]byte, error) {
	message, err := unframe(token, requestID)
	if err != nil {
		return nil, err
	}
	q, err := readRequest(message)
	if err != nil {
		return nil, err
	}
	keys, err := e.server.currentKeys()
	if err != nil {
		return nil, err
	}
	if err := verify(q, keys, e.server.principal); err != nil {
		return nil, fmt.Errorf("the ticket is not valid: %w", err)
	}
	if e.server.replays.isKnown(q.EncryptedAuthenticator.Cipher) {
		return nil, errors.New("the request is a replay of an earlier one")
	}
	principal := q.Authenticator.CName.PrincipalNameString() + "@" + q.Ticket.DecryptedEncPart.CRealm
	if e.user, err = e.server.names.Name(principal); err != nil {
		return nil, err
	}
	session := q.Ticket.DecryptedEncPart.Key
	e.key = session
	if len(q.Authenticator.SubKey.KeyValue) > 0 {
		e.key = q.Authenticator.SubKey
	}
	if err := checkKey(e.key); err != nil {
		return nil, err
	}
	e.sequence = q.Authenticator.SeqNumber
	if !wantsAnswer(q) {
		return e.offer()
	}
	answer, err := messages.NewAPRep(session, messages.EncAPRepPart{
		CTime:          q.Authenticator.CTime,
		Cusec:          q.Authenticator.Cusec,
		SequenceNumber: e.sequence,
	})
	if err != nil {
		return nil, err
	}
	text, err := answer.Marshal()
	if err != nil {
		return nil, err
	}
	return frame(responseID, text)
}

// wantsAnswer reports whether the client authenticates the server before it goes on.
func wantsAnswer(q *messages.APReq) bool {
	if types.IsFlagSet(&q.APOptions, flags.APOptionMutualRequired) {
		return true
	}
	sum := q.Authenticator.Cksum // has the flags of GSS-API (RFC 4121, section 4.1.1)
	return sum.CksumType == chksumtype.GSSAPI && len(sum.Checksum) >= 24 &&
		binary.LittleEndian.Uint32(sum.Checksum[20:24])&gssapi.ContextFlagMutual != 0
}
