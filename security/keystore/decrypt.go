package keystore

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/des"
	"crypto/md5"
	"crypto/rc4"
	"crypto/sha1"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"hash"
)

// encryptedKey is a private key as PEM texts and all types of stores contain it (RFC 5958).
type encryptedKey struct {
	Algorithm pkix.AlgorithmIdentifier
	Data      []byte
}

type pbeParams struct {
	Salt   []byte
	Rounds int
}

type pbes2Params struct {
	Derivation, Cipher pkix.AlgorithmIdentifier
}

// newCipher makes a block cipher.
type newCipher func(key []byte) (cipher.Block, error)

func rc2With(bits int) newCipher {
	return func(key []byte) (cipher.Block, error) { return newRC2(key, bits) }
}

// pkcs5Schemes are the encryptions of PKCS #5 version 1.5: openssl pkcs8 -v1 PBE-MD5-DES and
// others.
var pkcs5Schemes = map[string]struct {
	hash   func() hash.Hash
	cipher newCipher
}{
	"1.2.840.113549.1.5.3":  {md5.New, des.NewCipher},
	"1.2.840.113549.1.5.6":  {md5.New, rc2With(64)},
	"1.2.840.113549.1.5.10": {sha1.New, des.NewCipher},
	"1.2.840.113549.1.5.11": {sha1.New, rc2With(64)},
}

// pkcs12Schemes are the encryptions of PKCS #12. Without a cipher, the encryption is RC4.
var pkcs12Schemes = map[string]struct {
	size   int // of the key, in bytes
	cipher newCipher
}{
	"1.2.840.113549.1.12.1.1": {16, nil},
	"1.2.840.113549.1.12.1.2": {5, nil},
	"1.2.840.113549.1.12.1.3": {24, des.NewTripleDESCipher},
	"1.2.840.113549.1.12.1.4": {16, newDoubleDES},
	"1.2.840.113549.1.12.1.5": {16, rc2With(128)},
	"1.2.840.113549.1.12.1.6": {5, rc2With(40)},
}

// newDoubleDES returns triple DES with two keys, the first of which is also the third.
func newDoubleDES(key []byte) (cipher.Block, error) {
	return des.NewTripleDESCipher(append(bytes.Clone(key), key[:8]...))
}

// pbes2Ciphers are the ciphers of PBES2 with the sizes of their keys, in bytes.
var pbes2Ciphers = map[string]struct {
	size   int
	cipher newCipher
}{
	"2.16.840.1.101.3.4.1.2":  {16, aes.NewCipher},
	"2.16.840.1.101.3.4.1.22": {24, aes.NewCipher},
	"2.16.840.1.101.3.4.1.42": {32, aes.NewCipher},
	"1.2.840.113549.3.7":      {24, des.NewTripleDESCipher},
	"1.3.14.3.2.7":            {8, des.NewCipher},
}

const (
	oidPBES2 = "1.2.840.113549.1.5.13"
	oidRC2   = "1.2.840.113549.3.2"
)

// decrypt decrypts data with a key that it derives from the password. The error is errPassword if
// the password is wrong. A wrong password can also result in random data.
func decrypt(
	algorithm pkix.AlgorithmIdentifier, data []byte, password string, work *budget,
) ([]byte, error) {
	id := algorithm.Algorithm.String()
	if id == oidPBES2 {
		return decryptPBES2(algorithm, data, password, work)
	}
	older, isPKCS5 := pkcs5Schemes[id]
	scheme, isPKCS12 := pkcs12Schemes[id]
	if !isPKCS5 && !isPKCS12 {
		return nil, unsupportedError("the encryption", algorithm.Algorithm)
	}
	var p pbeParams
	if !parse(algorithm.Parameters.FullBytes, &p) {
		return nil, errors.New("the encryption parameters are malformed")
	}
	if err := work.spend(p.Rounds); err != nil {
		return nil, err
	}
	if isPKCS5 {
		derived := derivePKCS5(older.hash, []byte(password), p.Salt, p.Rounds)
		return decryptBlocks(older.cipher, derived[:8], derived[8:], data)
	}
	secret := pkcs12Password(password)
	plain, err := decryptPKCS12(scheme.cipher, scheme.size, secret, p, data)
	if err != nil && password == "" {
		// Some programs encode an empty password without the zero character.
		plain, err = decryptPKCS12(scheme.cipher, scheme.size, nil, p, data)
	}
	return plain, err
}

func decryptPKCS12(
	with newCipher, size int, secret []byte, p pbeParams, data []byte,
) ([]byte, error) {
	key := derivePKCS12(sha1.New, forKey, secret, p.Salt, p.Rounds, size)
	if with != nil {
		return decryptBlocks(with, key, derivePKCS12(sha1.New, forIV, secret, p.Salt, p.Rounds, 8),
			data)
	}
	stream, err := rc4.NewCipher(key)
	if err != nil {
		return nil, err
	}
	plain := make([]byte, len(data))
	stream.XORKeyStream(plain, data)
	if !isSequence(plain) {
		return nil, errPassword
	}
	return plain, nil
}

// isSequence reports whether data is a sequence of ASN.1, as keys and the contents of stores are.
func isSequence(data []byte) bool {
	var v asn1.RawValue
	return parse(data, &v) && v.Tag == asn1.TagSequence
}

func decryptPBES2(
	algorithm pkix.AlgorithmIdentifier, data []byte, password string, work *budget,
) ([]byte, error) {
	var p pbes2Params
	if !parse(algorithm.Parameters.FullBytes, &p) {
		return nil, errors.New("the encryption parameters are malformed")
	}
	if p.Cipher.Algorithm.String() == oidRC2 {
		return decryptPBES2WithRC2(p, data, password, work)
	}
	with, ok := pbes2Ciphers[p.Cipher.Algorithm.String()]
	if !ok {
		return nil, unsupportedError("the cipher", p.Cipher.Algorithm)
	}
	var iv []byte
	if !parse(p.Cipher.Parameters.FullBytes, &iv) {
		return nil, errors.New("the encryption parameters are malformed")
	}
	key, err := deriveKey(p.Derivation, password, with.size, work)
	if err != nil {
		return nil, err
	}
	return decryptBlocks(with.cipher, key, iv, data)
}

// decryptPBES2WithRC2 decrypts with RC2, whose parameters state the effective length of the key.
func decryptPBES2WithRC2(
	p pbes2Params, data []byte, password string, work *budget,
) ([]byte, error) {
	var params struct {
		Version int
		IV      []byte
	}
	if !parse(p.Cipher.Parameters.FullBytes, &params) {
		return nil, errors.New("the encryption parameters are malformed")
	}
	size, ok := map[int]int{160: 40, 120: 64, 58: 128}[params.Version] // RFC 8018, appendix B.2.3
	if !ok {
		size = params.Version
	}
	key, err := deriveKey(p.Derivation, password, size/8, work)
	if err != nil {
		return nil, err
	}
	return decryptBlocks(rc2With(size), key, params.IV, data)
}

// decryptBlocks decrypts data in CBC mode, and removes the padding.
func decryptBlocks(with newCipher, key, iv, data []byte) ([]byte, error) {
	block, err := with(key)
	if err != nil {
		return nil, err
	}
	size := block.BlockSize()
	if len(iv) != size || len(data) == 0 || len(data)%size != 0 {
		return nil, errors.New("the encrypted data is corrupt")
	}
	plain := make([]byte, len(data))
	cipher.NewCBCDecrypter(block, iv).CryptBlocks(plain, data)
	pad := int(plain[len(plain)-1])
	if pad < 1 || pad > size || !bytes.HasSuffix(plain, bytes.Repeat([]byte{byte(pad)}, pad)) {
		return nil, errPassword
	}
	if plain = plain[:len(plain)-pad]; !isSequence(plain) {
		return nil, errPassword
	}
	return plain, nil
}
