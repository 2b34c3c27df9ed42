//go:build !weir_lean

package kerberos

import (
	"errors"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/asnAppTag"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/msgtype"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// This file decodes the messages that a server gets (RFC 4120, section 5) into the types of the
// library. The library's own decoder works by reflection, which took a third of the time of a
// login.

// The first bytes of constructed elements with a tag of an application, or of a field.
const (
	application = 0x60
	field       = 0xa0
)

const generalString = asn1.Tag(27)

var errDamaged = errors.New("the message is malformed")

// reader decodes elements. Each of its methods sets damaged if the element is not as expected.
type reader struct{ damaged bool }

func (r *reader) err() error {
	if r.damaged {
		return errDamaged
	}
	return nil
}

// open returns the content of an element that is all of s.
func (r *reader) open(s cryptobyte.String, tag asn1.Tag) (content cryptobyte.String) {
	if !s.ReadASN1(&content, tag) || !s.Empty() {
		r.damaged = true
	}
	return content
}

// fields are the elements of a sequence by their tags. Those that are missing are nil.
type fields [11]cryptobyte.String

// message returns the fields of a message. Old encryption types leave padding behind it.
func (r *reader) message(s cryptobyte.String, tag asn1.Tag) fields {
	var content cryptobyte.String
	if !s.ReadASN1(&content, application|tag) {
		r.damaged = true
	}
	return r.fields(content)
}

// fields returns the fields of a sequence, without those that later versions of Kerberos may add.
func (r *reader) fields(s cryptobyte.String) (all fields) {
	s = r.open(s, asn1.SEQUENCE)
	for next := asn1.Tag(field); !s.Empty(); next++ {
		var content cryptobyte.String
		var tag asn1.Tag
		if !s.ReadAnyASN1(&content, &tag) || tag < next {
			r.damaged = true
			break
		}
		next = tag
		if i := int(tag - field); i < len(all) {
			all[i] = content
		}
	}
	return all
}

func (r *reader) integer(s cryptobyte.String) (n int64) {
	if !s.ReadASN1Integer(&n) || !s.Empty() {
		r.damaged = true
	}
	return n
}

func (r *reader) smallInteger(s cryptobyte.String) int32 {
	n := r.integer(s)
	if n != int64(int32(n)) {
		r.damaged = true
	}
	return int32(n)
}

func (r *reader) time(s cryptobyte.String) (t time.Time) {
	if !s.ReadASN1GeneralizedTime(&t) || !s.Empty() {
		r.damaged = true
	}
	return t
}

func (r *reader) text(s cryptobyte.String) string { return string(r.open(s, generalString)) }

// flags returns the bytes of a bit string. The flags that matter to a server are in the first.
func (r *reader) flags(s cryptobyte.String) (bits []byte) {
	if !s.ReadASN1BitStringAsBytes(&bits) || !s.Empty() || len(bits) == 0 {
		r.damaged = true
	}
	return bits
}

func (r *reader) principal(s cryptobyte.String) types.PrincipalName {
	f := r.fields(s)
	name := types.PrincipalName{NameType: r.smallInteger(f[0])}
	parts := r.open(f[1], asn1.SEQUENCE)
	for !parts.Empty() {
		var part cryptobyte.String
		if !parts.ReadASN1(&part, generalString) {
			r.damaged = true
			break
		}
		name.NameString = append(name.NameString, string(part))
	}
	return name
}

// typed returns a number and bytes: the form of keys and checksums.
func (r *reader) typed(s cryptobyte.String) (kind int32, value []byte) {
	f := r.fields(s)
	return r.smallInteger(f[0]), r.open(f[1], asn1.OCTET_STRING)
}

func (r *reader) encrypted(s cryptobyte.String) types.EncryptedData {
	f := r.fields(s)
	data := types.EncryptedData{EType: r.smallInteger(f[0]), Cipher: r.open(f[2], asn1.OCTET_STRING)}
	if f[1] != nil {
		data.KVNO = int(r.integer(f[1]))
	}
	return data
}

// readRequest decodes a KRB_AP_REQ with its ticket, but not what is encrypted.
func readRequest(message []byte) (*messages.APReq, error) {
	var r reader
	f := r.message(message, asnAppTag.APREQ)
	q := &messages.APReq{
		PVNO:                   int(r.integer(f[0])),
		MsgType:                int(r.integer(f[1])),
		EncryptedAuthenticator: r.encrypted(f[4]),
	}
	q.APOptions.Bytes = r.flags(f[2])
	q.APOptions.BitLength = 8 * len(q.APOptions.Bytes)
	f = r.message(f[3], asnAppTag.Ticket)
	q.Ticket = messages.Ticket{
		TktVNO:  int(r.integer(f[0])),
		Realm:   r.text(f[1]),
		SName:   r.principal(f[2]),
		EncPart: r.encrypted(f[3]),
	}
	if q.MsgType != msgtype.KRB_AP_REQ {
		r.damaged = true
	}
	return q, r.err()
}

// readTicket decodes the encrypted part of a ticket, without the authorization data. Of the
// addresses of the client, it only tells whether there are any.
func readTicket(plain []byte) (t messages.EncTicketPart, err error) {
	var r reader
	f := r.message(plain, asnAppTag.EncTicketPart)
	t.Flags.Bytes = r.flags(f[0])
	t.Flags.BitLength = 8 * len(t.Flags.Bytes)
	t.Key.KeyType, t.Key.KeyValue = r.typed(f[1])
	t.CRealm = r.text(f[2])
	t.CName = r.principal(f[3])
	if f[6] != nil {
		t.StartTime = r.time(f[6])
	}
	t.EndTime = r.time(f[7])
	if f[9] != nil && !r.open(f[9], asn1.SEQUENCE).Empty() {
		t.CAddr = types.HostAddresses{{}}
	}
	return t, r.err()
}

// readAuthenticator decodes an authenticator, without the authorization data.
func readAuthenticator(plain []byte) (a types.Authenticator, err error) {
	var r reader
	f := r.message(plain, asnAppTag.Authenticator)
	a.AVNO = int(r.integer(f[0]))
	a.CRealm = r.text(f[1])
	a.CName = r.principal(f[2])
	if f[3] != nil {
		a.Cksum.CksumType, a.Cksum.Checksum = r.typed(f[3])
	}
	a.Cusec = int(r.integer(f[4]))
	a.CTime = r.time(f[5])
	if f[6] != nil {
		a.SubKey.KeyType, a.SubKey.KeyValue = r.typed(f[6])
	}
	if f[7] != nil {
		a.SeqNumber = r.integer(f[7])
	}
	return a, r.err()
}
