//go:build !weir_lean

package kerberos

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/keytab"
	"github.com/oiweiwei/gokrb5.fork/v9/messages"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// verify decrypts and checks a client's ticket and its authenticator. It makes the same checks as
// Verify of the library, which cannot use the keys of findKind.
func verify(q *messages.APReq, keys *keytab.Keytab, service *types.PrincipalName) error {
	if service == nil {
		service = &q.Ticket.SName
	}
	if err := verifyTicket(&q.Ticket, keys, service); err != nil {
		return err
	}
	return verifyAuthenticator(q)
}

// findKey returns the key of a service for a ticket. A key with the version 0 fits every ticket, as
// in the JDK: "ktpass -kvno 0" of Active Directory writes such keytabs.
func findKey(t *messages.Ticket, keys *keytab.Keytab, service *types.PrincipalName) (types.EncryptionKey, error) {
	key, _, err := keys.GetEncryptionKey(*service, t.Realm, t.EncPart.KVNO, t.EncPart.EType)
	if err == nil {
		return key, nil
	}
	latest, version, noKey := keys.GetEncryptionKey(*service, t.Realm, 0, t.EncPart.EType)
	if noKey == nil && version == 0 {
		return latest, nil
	}
	return key, err
}

func verifyTicket(t *messages.Ticket, keys *keytab.Keytab, service *types.PrincipalName) error {
	key, err := findKey(t, keys, service)
	if err != nil {
		return err
	}
	plain, err := decrypt(t.EncPart, key, keyusage.KDC_REP_TICKET)
	if err != nil {
		return err
	}
	if t.DecryptedEncPart, err = readTicket(plain); err != nil {
		return err
	}
	if ok, err := t.Valid(maxSkew); err != nil || !ok {
		return fmt.Errorf("its validity period: %w", err)
	}
	if len(t.DecryptedEncPart.CAddr) > 0 {
		return errors.New("it is restricted to certain addresses, which the server does not check")
	}
	return nil
}

// verifyAuthenticator checks that the client of the ticket has sent the request, and just now.
func verifyAuthenticator(q *messages.APReq) error {
	ticket := &q.Ticket.DecryptedEncPart
	plain, err := decrypt(q.EncryptedAuthenticator, ticket.Key, keyusage.AP_REQ_AUTHENTICATOR)
	if err != nil {
		return err
	}
	if q.Authenticator, err = readAuthenticator(plain); err != nil {
		return err
	}
	a := &q.Authenticator
	isSameRealm := a.CRealm == "" || ticket.CRealm == "" || strings.EqualFold(a.CRealm, ticket.CRealm)
	if !isSameRealm || !a.CName.Equal(ticket.CName) {
		return errors.New("it belongs to another client")
	}
	made := a.CTime.Add(time.Duration(a.Cusec) * time.Microsecond)
	if skew := time.Since(made).Abs(); skew > maxSkew {
		return fmt.Errorf("the clock skew between client and server is %v", skew.Round(time.Second))
	}
	return nil
}

// decrypt returns the content of an encrypted part of a message, if its checksum is right.
func decrypt(part types.EncryptedData, key types.EncryptionKey, usage uint32) ([]byte, error) {
	kind, err := findKind(key.KeyType)
	if err != nil {
		return nil, err
	}
	return kind.DecryptMessage(key.KeyValue, part.Cipher, usage)
}
