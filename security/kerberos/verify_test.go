//go:build !weir_lean

package kerberos

import (
	"reflect"
	"testing"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/credentials"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/asnAppTag"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/flags"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/nametype"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

// request is what a client sends, before it is encrypted.
type request struct {
	kind       int32
	start, end time.Duration // of the ticket, from now
	flag       int           // of the ticket
	isBound    bool          // the ticket is for an address
	skew       time.Duration
	client     *credentials.Credentials // in the authenticator
	change     func(q *messages.APReq)  // of the encrypted request
}

// encode returns the request as a client encodes it.
func (r *request) encode(t testing.TB, keys *keytab.Keytab) []byte {
	t.Helper()
	now := time.Now().UTC()
	bits := types.NewKrbFlags()
	types.SetFlag(&bits, r.flag)
	service := types.NewPrincipalName(nametype.KRB_NT_SRV_INST, "kafka/localhost")
	ticket, key, err := messages.NewTicket(types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "alice"), realm, service,
		realm, bits, keys, r.kind, 1, now, now.Add(r.start), now.Add(r.end), now.Add(r.end))
	if err != nil {
		t.Fatal(err)
	}
	if r.isBound {
		bindTicket(t, &ticket, keys)
	}
	a, err := types.NewAuthenticator(r.client.Domain(), r.client.CName())
	if err != nil {
		t.Fatal(err)
	}
	a.CTime = a.CTime.Add(r.skew)
	q, err := messages.NewAPReq(ticket, key, a)
	if err != nil {
		t.Fatal(err)
	}
	if r.change != nil {
		r.change(&q)
	}
	message, err := q.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return message
}

// bindTicket adds the address of a client to a ticket.
func bindTicket(t testing.TB, ticket *messages.Ticket, keys *keytab.Keytab) {
	t.Helper()
	key, _, err := keys.GetEncryptionKey(ticket.SName, realm, 1, ticket.EncPart.EType)
	if err != nil {
		t.Fatal(err)
	}
	plain, err := crypto.DecryptEncPart(ticket.EncPart, key, keyusage.KDC_REP_TICKET)
	if err != nil {
		t.Fatal(err)
	}
	var r reader
	fields := r.open(r.open(plain, application|asnAppTag.EncTicketPart), asn1.SEQUENCE)
	var b cryptobyte.Builder
	b.AddASN1(application|asnAppTag.EncTicketPart, func(b *cryptobyte.Builder) {
		b.AddASN1(asn1.SEQUENCE, func(b *cryptobyte.Builder) {
			b.AddBytes(fields)
			b.AddBytes([]byte{field | 9, 17, 0x30, 15, 0x30, 13, field, 3, 2, 1, 2, field | 1, 6, 4, 4, 127, 0, 0, 1})
		})
	})
	if ticket.EncPart, err = crypto.GetEncryptedData(b.BytesOrPanic(), key, keyusage.KDC_REP_TICKET, 1); err != nil {
		t.Fatal(err)
	}
}

// The server accepts the requests that Verify of the library accepts, and reads the same from them.
func TestVerify(t *testing.T) {
	keys := keytab.New()
	for _, kind := range kinds[:3] {
		if err := keys.AddEntry("kafka/localhost", realm, "hush", time.Now(), 1, kind); err != nil {
			t.Fatal(err)
		}
	}
	service := types.NewPrincipalName(nametype.KRB_NT_PRINCIPAL, "kafka/localhost")
	alice := credentials.New("alice", realm)
	for name, c := range map[string]struct {
		request
		isValid bool
	}{
		"a request":                {request{}, true},
		"just expired":             {request{end: -maxSkew - 50*time.Minute}, true},
		"expired":                  {request{end: -2*maxSkew - time.Hour}, false},
		"of the near future":       {request{start: maxSkew - time.Minute}, true},
		"of the future":            {request{start: maxSkew + time.Minute}, false},
		"marked as invalid":        {request{flag: flags.Invalid}, false},
		"for an address":           {request{isBound: true}, false},
		"from a slow clock":        {request{skew: time.Minute - maxSkew}, true},
		"from a clock too slow":    {request{skew: -time.Minute - maxSkew}, false},
		"from a clock too fast":    {request{skew: time.Minute + maxSkew}, false},
		"of another client":        {request{client: credentials.New("bob", realm)}, false},
		"of another realm":         {request{client: credentials.New("alice", "OTHER")}, false},
		"without a realm":          {request{client: credentials.New("alice", "")}, true},
		"with a changed ticket":    {request{change: func(q *messages.APReq) { q.Ticket.EncPart.Cipher[20] ^= 1 }}, false},
		"with a changed signature": {request{change: func(q *messages.APReq) { q.EncryptedAuthenticator.Cipher[40] ^= 1 }}, false},
		"for an unknown key":       {request{change: func(q *messages.APReq) { q.Ticket.EncPart.KVNO = 7 }}, false},
		"for an unknown realm":     {request{change: func(q *messages.APReq) { q.Ticket.Realm = "OTHER" }}, false},
	} {
		if c.client == nil {
			c.client = alice
		}
		c.end += time.Hour
		for _, c.kind = range kinds[:3] { // the library cannot issue tickets of the last
			message := c.encode(t, keys)
			var theirs messages.APReq
			if err := theirs.Unmarshal(message); err != nil {
				t.Fatal(err)
			}
			ours, err := readRequest(message)
			if err != nil {
				t.Fatal(err)
			}
			ok, theirError := theirs.Verify(keys, maxSkew, types.HostAddress{}, &service)
			err = verify(ours, keys, &service)
			if (err == nil) != c.isValid || (err == nil) != (ok && theirError == nil) {
				t.Errorf("%s, kind %d: %v; the library says %v, %v", name, c.kind, err, ok, theirError)
			}
			if err == nil && !reflect.DeepEqual(*ours, withoutRest(theirs)) {
				t.Errorf("%s, kind %d:\n%+v\n%+v", name, c.kind, *ours, theirs)
			}
		}
	}
}

// withoutRest removes what a server does not read.
func withoutRest(q messages.APReq) messages.APReq {
	t := &q.Ticket.DecryptedEncPart
	t.Transited = messages.TransitedEncoding{}
	t.AuthTime = time.Time{}
	t.RenewTill = time.Time{}
	t.AuthorizationData = nil
	if len(t.CAddr) > 0 {
		t.CAddr = types.HostAddresses{{}}
	}
	q.Authenticator.AuthorizationData = nil
	return q
}

// What the server accepts, the library reads in the same way.
func FuzzReadMessages(f *testing.F) {
	_, keys := setUp(f)
	r := request{kind: kinds[1], end: time.Hour, isBound: true, client: credentials.New("alice", realm)}
	message := r.encode(f, keys)
	f.Add(message)
	q, err := readRequest(message)
	if err != nil {
		f.Fatal(err)
	}
	key, _, err := keys.GetEncryptionKey(q.Ticket.SName, realm, 1, r.kind)
	if err != nil {
		f.Fatal(err)
	}
	ticket, err := decrypt(q.Ticket.EncPart, key, keyusage.KDC_REP_TICKET)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(ticket)
	content, err := readTicket(ticket)
	if err != nil {
		f.Fatal(err)
	}
	authenticator, err := decrypt(q.EncryptedAuthenticator, content.Key, keyusage.AP_REQ_AUTHENTICATOR)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(authenticator)
	f.Fuzz(func(t *testing.T, b []byte) {
		var want messages.APReq
		got, err := readRequest(b)
		if err == nil && want.Unmarshal(b) == nil && !reflect.DeepEqual(*got, want) {
			t.Errorf("%+v, want %+v", *got, want)
		}
		want = messages.APReq{}
		ticket, err := readTicket(b)
		if err == nil && want.Ticket.DecryptedEncPart.Unmarshal(b) == nil {
			if want = withoutRest(want); !reflect.DeepEqual(ticket, want.Ticket.DecryptedEncPart) {
				t.Errorf("%+v, want %+v", ticket, want.Ticket.DecryptedEncPart)
			}
		}
		want = messages.APReq{}
		authenticator, err := readAuthenticator(b)
		if err == nil && want.Authenticator.Unmarshal(b) == nil {
			if want = withoutRest(want); !reflect.DeepEqual(authenticator, want.Authenticator) {
				t.Errorf("%+v, want %+v", authenticator, want.Authenticator)
			}
		}
	})
}
