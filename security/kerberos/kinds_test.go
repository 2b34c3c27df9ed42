//go:build !weir_lean

package kerberos

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"weir/internal/testkit/testseed"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
)

var kinds = []int32{
	etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.AES256_CTS_HMAC_SHA1_96,
	etypeID.AES128_CTS_HMAC_SHA256_128, etypeID.AES256_CTS_HMAC_SHA384_192,
}

// Keys are derived as in the test vectors of RFC 3962, appendix B (there the usage is "kerberos"),
// and of RFC 8009, appendix A.
func TestDeriveKeyVectors(t *testing.T) {
	unhex := func(s string) []byte {
		b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	for _, v := range []struct {
		kind             int32
		key, usage, want string
	}{
		{etypeID.AES128_CTS_HMAC_SHA1_96, "cdedb5281bb2f801 565a1122b2563515", hex.EncodeToString([]byte("kerberos")),
			"42263c6e89f4fc28 b8df68ee09799f15"},
		{etypeID.AES256_CTS_HMAC_SHA1_96, "cdedb5281bb2f801 565a1122b2563515 0ad1f7a04bb9f3a3 33ecc0e2e1f70837",
			hex.EncodeToString([]byte("kerberos")), "fe697b52bc0d3ce1 4432ba036a92e65b bb52280990a2fa27 883998d72af30161"},
		{etypeID.AES128_CTS_HMAC_SHA256_128, "3705d96080c17728 a0e800eab6e0d23c", "00000002aa",
			"9b197dd1e8c5609d 6e67c3e37c62c72e"},
		{etypeID.AES128_CTS_HMAC_SHA256_128, "3705d96080c17728 a0e800eab6e0d23c", "0000000255",
			"9fda0e56ab2d85e1 569a688696c26a6c"},
	} {
		kind, err := findKind(v.kind)
		if err != nil {
			t.Fatal(err)
		}
		got, err := kind.DeriveKey(unhex(v.key), unhex(v.usage))
		if err != nil || !bytes.Equal(got, unhex(v.want)) {
			t.Errorf("kind %d, usage %s: %x, %v", v.kind, v.usage, got, err)
		}
	}
}

func TestDeriveKeySize(t *testing.T) {
	for _, id := range kinds[:2] {
		kind, err := findKind(id)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := kind.DeriveKey(make([]byte, 24), []byte("kerberos")); err == nil {
			t.Errorf("kind %d: a key of 24 bytes is accepted", id)
		}
	}
}

// With our keys, the library decrypts what it has encrypted with its own.
func TestKindsAgree(t *testing.T) {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], testseed.Get(t))
	random := rand.NewChaCha8(seed)
	for _, id := range kinds {
		theirs, err := crypto.GetEtype(id)
		if err != nil {
			t.Fatal(err)
		}
		ours, err := findKind(id)
		if err != nil {
			t.Fatal(err)
		}
		for usage := range uint32(30) {
			key := make([]byte, theirs.GetKeyByteSize())
			if id == etypeID.AES256_CTS_HMAC_SHA384_192 {
				key = make([]byte, 32) // the library tells the size of its checksum keys
			}
			message := make([]byte, 1+random.Uint64()%100)
			_, _ = random.Read(key)
			_, _ = random.Read(message)
			_, sealed, err := theirs.EncryptMessage(key, message, usage+1)
			if err != nil {
				t.Fatal(err)
			}
			if plain, err := ours.DecryptMessage(key, sealed, usage+1); err != nil || !bytes.Equal(plain, message) {
				t.Errorf("kind %d, usage %d: %x, %v", id, usage+1, plain, err)
			}
			sum, err := ours.GetChecksumHash(key, message, usage)
			if err != nil || !theirs.VerifyChecksum(key, message, sum, usage) {
				t.Errorf("kind %d, usage %d: the checksum is %x, %v", id, usage, sum, err)
			}
			sealed[random.Uint64()%uint64(len(sealed))] ^= 1
			if _, err := ours.DecryptMessage(key, sealed, usage+1); err == nil {
				t.Errorf("kind %d, usage %d: a changed message is accepted", id, usage+1)
			}
		}
	}
}
