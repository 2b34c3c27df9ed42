//go:build !weir_lean

package kerberos

import (
	"bytes"
	"crypto/hmac"
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/oiweiwei/gokrb5.fork/v9/asn1tools"
	"github.com/oiweiwei/gokrb5.fork/v9/gssapi"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/keyusage"
	"github.com/oiweiwei/gokrb5.fork/v9/types"
)

// The kinds of messages that establish a context (RFC 4121, section 4.1).
var (
	requestID  = []byte{1, 0} // KRB_AP_REQ
	responseID = []byte{2, 0} // KRB_AP_REP
)

var oidKerberos = asn1.ObjectIdentifier{1, 2, 840, 113554, 1, 2, 2}

// frame puts a Kerberos message into a token of GSS-API (RFC 2743, section 3.1).
func frame(id, message []byte) ([]byte, error) {
	oid, err := asn1.Marshal(oidKerberos)
	if err != nil {
		return nil, err
	}
	return asn1tools.AddASNAppTag(append(append(oid, id...), message...), 0), nil
}

// unframe returns the Kerberos message in a token, which must have the given kind.
func unframe(token, id []byte) ([]byte, error) {
	var r reader
	message := r.open(token, application)
	if r.damaged {
		return nil, errors.New("the message is not a GSS-API token")
	}
	var oid asn1.ObjectIdentifier
	if !message.ReadASN1ObjectIdentifier(&oid) || !oid.Equal(oidKerberos) {
		return nil, errors.New("the GSS-API token is not a Kerberos 5 token")
	}
	if !bytes.HasPrefix(message, id) {
		return nil, fmt.Errorf("the GSS-API token has type %x, want %x", message[:min(2, len(message))], id)
	}
	return message[len(id):], nil
}

// layers is the message with which both sides agree on a security layer (RFC 4752): only
// authentication, as in Kafka, so without a buffer for encrypted messages.
var layers = []byte{onlyAuthentication, 0, 0, 0}

const onlyAuthentication = 1

// Flags of wrap tokens (RFC 4121, section 4.2.2).
const (
	sentByAcceptor = 1
	sealed         = 2
)

// wrap signs a message.
func wrap(message []byte, key types.EncryptionKey, sequence int64, byAcceptor bool) ([]byte, error) {
	token := gssapi.WrapToken{SndSeqNum: uint64(sequence), Payload: message}
	if byAcceptor {
		token.Flags = sentByAcceptor
	}
	sum, err := sign(&token, key, wrapUsage(byAcceptor))
	if err != nil {
		return nil, err
	}
	token.CheckSum = sum
	token.EC = uint16(len(sum))
	return token.Marshal()
}

// sign returns the checksum of a token, which is over the message and the header without the fields
// for the length and the rotation (RFC 4121, section 4.2.4).
func sign(t *gssapi.WrapToken, key types.EncryptionKey, usage uint32) ([]byte, error) {
	kind, err := findKind(key.KeyType)
	if err != nil {
		return nil, err
	}
	signed := append(bytes.Clone(t.Payload), 5, 4, t.Flags, gssapi.FillerByte, 0, 0, 0, 0)
	signed = binary.BigEndian.AppendUint64(signed, t.SndSeqNum)
	return kind.GetChecksumHash(key.KeyValue, signed, usage)
}

func wrapUsage(byAcceptor bool) uint32 {
	if byAcceptor {
		return keyusage.GSSAPI_ACCEPTOR_SEAL
	}
	return keyusage.GSSAPI_INITIATOR_SEAL
}

// unwrap checks the signature of a message.
func unwrap(token []byte, key types.EncryptionKey, byAcceptor bool) ([]byte, error) {
	if len(token) < gssapi.HdrLen || token[2]&sealed != 0 {
		return nil, errors.New("the message is not a signed GSS-API token")
	}
	token = bytes.Clone(token)
	body := token[gssapi.HdrLen:]
	if n := int(binary.BigEndian.Uint16(token[6:8])); n > 0 && len(body) > 0 {
		// The sender may rotate the message with its checksum to the right.
		n %= len(body)
		copy(body, append(bytes.Clone(body[n:]), body[:n]...))
	}
	var t gssapi.WrapToken
	if err := t.Unmarshal(token, byAcceptor); err != nil {
		return nil, err
	}
	sum, err := sign(&t, key, wrapUsage(byAcceptor))
	if err != nil {
		return nil, err
	}
	if !hmac.Equal(sum, t.CheckSum) {
		return nil, errors.New("the signature of a GSS-API token is wrong")
	}
	return t.Payload, nil
}

// checkKey returns an error for the old kinds of keys, whose messages have another form.
func checkKey(key types.EncryptionKey) error {
	switch key.KeyType {
	case etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96,
		etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192:
		return nil
	}
	return fmt.Errorf("the ticket uses the obsolete encryption type %d: configure the KDC to use AES", key.KeyType)
}
