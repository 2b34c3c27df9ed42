//go:build !weir_lean

package kerberos

import (
	"crypto/aes"
	"fmt"
	"sync"

	"github.com/oiweiwei/gokrb5.fork/v9/crypto"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto/common"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto/etype"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto/rfc3961"
	"github.com/oiweiwei/gokrb5.fork/v9/crypto/rfc3962"
	"github.com/oiweiwei/gokrb5.fork/v9/iana/etypeID"
)

// findKind returns the encryption type of a key.
func findKind(id int32) (etype.EType, error) {
	kind, err := crypto.GetEtype(id)
	if id == etypeID.AES128_CTS_HMAC_SHA1_96 || id == etypeID.AES256_CTS_HMAC_SHA1_96 {
		return aesSHA1{kind}, err
	}
	return kind, err
}

// aesSHA1 is an encryption type of RFC 3962. The library decrypts and checks, with keys that
// aesSHA1 derives. The library itself folds a constant bit by bit for each key, which took a third
// of the time of a login.
type aesSHA1 struct{ etype.EType }

// DeriveKey implements DK of RFC 3961, section 5.1.
func (k aesSHA1) DeriveKey(key, usage []byte) ([]byte, error) {
	if len(key) != k.GetKeyByteSize() {
		return nil, fmt.Errorf("the key has %d bytes, want %d", len(key), k.GetKeyByteSize())
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	derived := make([]byte, len(key))
	previous := foldUsage(usage)
	for at := 0; at < len(derived); at += aes.BlockSize {
		block.Encrypt(derived[at:], previous)
		previous = derived[at:]
	}
	return derived, nil
}

func (k aesSHA1) DecryptMessage(key, message []byte, usage uint32) ([]byte, error) {
	return rfc3962.DecryptMessage(key, message, usage, k)
}

func (k aesSHA1) VerifyIntegrity(key, message, plain []byte, usage uint32) bool {
	return rfc3961.VerifyIntegrity(key, message, plain, usage, k)
}

func (k aesSHA1) GetChecksumHash(key, data []byte, usage uint32) ([]byte, error) {
	return common.GetChecksumHash(data, key, usage, k)
}

// foldedUsages has the results of foldUsage. Logins have only a few usages.
var foldedUsages sync.Map

// foldUsage returns the n-fold of a usage to a block of AES.
func foldUsage(usage []byte) []byte {
	if known, ok := foldedUsages.Load(string(usage)); ok {
		return known.([]byte)
	}
	folded := rfc3961.Nfold(usage, 8*aes.BlockSize)
	foldedUsages.Store(string(usage), folded)
	return folded
}
