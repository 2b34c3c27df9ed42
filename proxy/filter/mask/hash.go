package mask

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"strconv"
)

// hasher replaces values by hashes with a secret key (HMAC-SHA-256). Without a key, a consumer
// could hash likely values and compare the hashes.
type hasher struct {
	mac    hash.Hash
	digest []byte
	number []byte
}

func newHasher(secret []byte) hasher { return hasher{mac: hmac.New(sha256.New, secret)} }

// sum returns the MAC of a text, which is valid until the next call.
func (h *hasher) sum(text []byte) []byte {
	h.mac.Reset()
	h.mac.Write(text)
	h.digest = h.mac.Sum(h.digest[:0])
	return h.digest
}

// appendText appends the hash of a text: 32 hexadecimal digits.
func (h *hasher) appendText(out, value []byte) []byte {
	return hex.AppendEncode(out, h.sum(value)[:16])
}

// numberBits is the size of hashed numbers. JavaScript and others keep no larger ones exactly.
const numberBits = 53

// hashNumber returns the hash of a number in JSON's notation. Equal numbers have equal hashes, even
// if they are written differently.
func (h *hasher) hashNumber(text []byte) uint64 {
	h.number = appendCanonical(h.number[:0], text)
	return binary.BigEndian.Uint64(h.sum(h.number)) >> (64 - numberBits)
}

// appendCanonical appends a form of a valid number that is the same for all ways to write it: its
// digits without zeros around them, and the power of ten.
func appendCanonical(out, text []byte) []byte {
	digits, power, _ := bytes.Cut(bytes.ToLower(text), []byte("e"))
	exponent, err := strconv.Atoi(string(power))
	if len(power) > 0 && (err != nil || len(power) > 10) {
		return append(out, text...) // far beyond what any program can hold
	}
	digits, isNegative := bytes.CutPrefix(digits, []byte("-"))
	whole, fraction, _ := bytes.Cut(digits, []byte("."))
	all := append(bytes.Clone(whole), fraction...)
	exponent -= len(fraction)
	trimmed := bytes.TrimRight(all, "0")
	exponent += len(all) - len(trimmed)
	trimmed = bytes.TrimLeft(trimmed, "0")
	if len(trimmed) == 0 {
		return append(out, '0')
	}
	if isNegative {
		out = append(out, '-')
	}
	out = append(out, trimmed...)
	out = append(out, 'e')
	return strconv.AppendInt(out, int64(exponent), 10)
}
