package encrypt

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"

	"weir/protocol/record"
)

// The layout of an encrypted value. No text in UTF-8 and no value with a schema id begins with
// magic.
const (
	magic       = "\xeeWE"
	version     = 1
	wrappedAt   = len(magic) + 1 + 2 // the start of the wrapped key
	counterSize = 8
	tagSize     = 16
	maxWrapped  = 8 << 10
)

// Values and headers are bound to what they are, so that neither can replace the other.
const (
	boundValue  = 1
	boundHeader = 2
)

var errDamaged = errors.New("the value is corrupt, or was encrypted for another topic or record key")

// isEncrypted reports whether a value begins as an encrypted one does.
func isEncrypted(value []byte) bool {
	return len(value) >= len(magic) && string(value[:len(magic)]) == magic
}

// envelope is an encrypted value, split into its parts.
type envelope struct {
	wrapped []byte // the data key, encrypted by a key of the source
	counter []byte
	sealed  []byte // the ciphertext and its tag
}

// parseEnvelope splits a value for which isEncrypted is true.
func parseEnvelope(value []byte) (e envelope, err error) {
	if len(value) < wrappedAt {
		return e, errDamaged
	}
	if v := value[len(magic)]; v != version {
		return e, fmt.Errorf("the value has format version %d, which this proxy does not support", v)
	}
	size := int(binary.BigEndian.Uint16(value[wrappedAt-2:]))
	if size > maxWrapped || len(value) < wrappedAt+size+counterSize+tagSize {
		return e, errDamaged
	}
	rest := value[wrappedAt:]
	e.wrapped = rest[:size]
	e.counter = rest[size : size+counterSize]
	e.sealed = rest[size+counterSize:]
	return e, nil
}

// appendStart appends everything in front of the counter: the same for all values of a data key.
func appendStart(dst, wrapped []byte) []byte {
	dst = append(dst, magic...)
	dst = append(dst, version)
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(wrapped)))
	return append(dst, wrapped...)
}

// newCipher returns the cipher of a data key.
func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// sealer encrypts and decrypts single values. It reuses its buffers.
type sealer struct {
	nonce [12]byte // four zero bytes and the counter
	bound []byte
}

// bind sets what the next value belongs to. header is nil for the value of a record.
func (s *sealer) bind(topic string, header, key []byte) {
	s.bound = append(s.bound[:0], version)
	s.bound = appendSized(s.bound, topic)
	if header == nil {
		s.bound = append(s.bound, boundValue)
	} else {
		s.bound = append(s.bound, boundHeader)
		s.bound = appendSized(s.bound, header)
	}
	if key == nil {
		s.bound = append(s.bound, 0)
		return
	}
	s.bound = append(s.bound, 1)
	s.bound = append(s.bound, key...)
}

func appendSized[T string | []byte](dst []byte, text T) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(text)))
	return append(dst, text...)
}

// seal appends the encrypted form of a value to dst.
func (s *sealer) seal(dst []byte, k *dataKey, value []byte) []byte {
	binary.BigEndian.PutUint64(s.nonce[4:], k.used.Add(1))
	dst = append(dst, k.start...)
	dst = append(dst, s.nonce[4:]...)
	return k.cipher.Seal(dst, s.nonce[:], value, s.bound)
}

// open appends the decrypted form of a value to dst.
func (s *sealer) open(dst []byte, c cipher.AEAD, e envelope) ([]byte, error) {
	copy(s.nonce[4:], e.counter)
	out, err := c.Open(dst, s.nonce[:], e.sealed, s.bound)
	if err != nil {
		return dst, errDamaged
	}
	if out == nil {
		out = []byte{} // nil would be null
	}
	return out, nil
}

// isChosen reports whether the value of a header is to be encrypted.
func isChosen(names []string, header []byte) bool {
	for _, name := range names {
		if name == string(header) {
			return true
		}
	}
	return false
}

// changeHeaders appends the headers of a record to dst. The values of the chosen headers are
// replaced by the result of change; null stays null.
func changeHeaders(
	dst []byte, r *record.Record, names []string, change func(name, value []byte) ([]byte, error),
) (out []byte, err error) {
	r.EachHeader(func(name, value []byte) bool {
		if value != nil && isChosen(names, name) {
			value, err = change(name, value)
		}
		dst = record.AppendHeader(dst, name, value)
		return err == nil
	})
	return dst, err
}
