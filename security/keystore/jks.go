package keystore

import (
	"bytes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/sha1"
	"crypto/subtle"
	"crypto/x509/pkix"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
)

// The first bytes of Java's own formats. JCEKS differs from JKS in the encryption of keys, and may
// have secret keys.
const (
	jksMagic   = 0xfeedfeed
	jceksMagic = 0xcececece
)

// The encryptions of private keys in JKS and JCEKS.
const (
	oidJKSKey   = "1.3.6.1.4.1.42.2.17.1.1"
	oidJCEKSKey = "1.3.6.1.4.1.42.2.19.1"
)

var errJKS = errors.New("the JKS store is corrupt")

func isJKS(data []byte) bool {
	if len(data) < 4 {
		return false
	}
	magic := binary.BigEndian.Uint32(data)
	return magic == jksMagic || magic == jceksMagic
}

// reader reads the fields of a JKS store. After an error, all fields are empty.
type reader struct{ kbin.Reader }

// bytes and text differ from Kafka's types: their lengths have no sign.
func (r *reader) bytes() []byte { return r.Span(int(r.Uint32())) }
func (r *reader) text() string  { return string(r.Span(int(r.Uint16()))) }

// certificate reads a certificate. Version 2 of the format has its type, X.509, before it.
func (r *reader) certificate(version uint32) []byte {
	if version == 2 {
		r.text()
	}
	return r.bytes()
}

// readJKS reads the entries of a JKS or JCEKS store. Without a password, it does not check the
// digest of the store.
func readJKS(data []byte, password *string) (*contents, error) {
	if len(data) < 12+sha1.Size {
		return nil, errJKS
	}
	body, sum := data[:len(data)-sha1.Size], data[len(data)-sha1.Size:]
	if password != nil {
		h := sha1.New()
		h.Write(utf16Password(*password))
		h.Write([]byte("Mighty Aphrodite"))
		h.Write(body)
		if subtle.ConstantTimeCompare(h.Sum(nil), sum) == 0 {
			return nil, errStorePassword
		}
	}
	r := &reader{kbin.Reader{Src: body[4:]}}
	version, count := r.Uint32(), r.Uint32()
	out := &contents{}
	for range count {
		kind := r.Uint32()
		name := r.text()
		r.Span(8) // the date
		switch {
		case !r.Ok():
			return nil, errJKS
		case kind == 1:
			k := storedKey{name: name, ordered: true}
			if !parse(r.bytes(), &k.encrypted) {
				return nil, errJKS
			}
			for range r.Uint32() {
				der := r.certificate(version)
				if !r.Ok() {
					return nil, errJKS
				}
				k.chain = append(k.chain, readCertificate(name, der))
			}
			out.keys = append(out.keys, k)
		case kind == 2:
			out.trusted = append(out.trusted, readCertificate(name, r.certificate(version)))
		case kind == 3:
			return nil, fmt.Errorf("the JCEKS store has the secret key %q, which no TLS "+
				"connection uses: remove it with keytool -delete", name)
		default:
			return nil, errJKS
		}
	}
	if !r.Ok() {
		return nil, errJKS
	}
	return out, nil
}

// decryptJKS decrypts a private key of a JKS store. The key is combined with a chain of digests of
// the password.
func decryptJKS(data []byte, password string) ([]byte, error) {
	if len(data) < 2*sha1.Size {
		return nil, errJKS
	}
	secret := utf16Password(password)
	digest := func(b []byte) []byte {
		sum := sha1.Sum(append(bytes.Clone(secret), b...))
		return sum[:]
	}
	last := data[:sha1.Size]
	plain := bytes.Clone(data[sha1.Size : len(data)-sha1.Size])
	check := data[len(data)-sha1.Size:]
	for at := 0; at < len(plain); at += sha1.Size {
		last = digest(last)
		end := min(at+sha1.Size, len(plain))
		subtle.XORBytes(plain[at:end], plain[at:end], last)
	}
	if subtle.ConstantTimeCompare(digest(plain), check) == 0 {
		return nil, errPassword
	}
	return plain, nil
}

// decryptJCEKS decrypts a private key of a JCEKS store. Each half of the salt makes a half of the
// key and the initialization vector.
func decryptJCEKS(
	algorithm pkix.AlgorithmIdentifier, data []byte, password string, work *budget,
) ([]byte, error) {
	var p pbeParams
	if !parse(algorithm.Parameters.FullBytes, &p) || len(p.Salt) != 8 {
		return nil, errJKS
	}
	if err := work.spend(p.Rounds); err != nil {
		return nil, err
	}
	var derived []byte
	for _, half := range [][]byte{p.Salt[:4], p.Salt[4:]} {
		for range p.Rounds {
			sum := md5.Sum(append(bytes.Clone(half), password...))
			half = sum[:]
		}
		derived = append(derived, half...)
	}
	return decryptBlocks(func(key []byte) (cipher.Block, error) {
		return des.NewTripleDESCipher(key)
	}, derived[:24], derived[24:], data)
}
