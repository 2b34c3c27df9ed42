package keystore

import (
	"crypto/hmac"
	"crypto/md5"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha3"
	"crypto/sha512"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"hash"
	"unicode/utf16"

	"golang.org/x/crypto/scrypt"
)

// maxRounds limits the rounds of key derivation for one store, so that a file cannot keep the
// program busy for more than some seconds. Stores of keytool and openssl use 2,000 to 100,000. The
// fuzz test sets a lower limit.
var maxRounds = 5_000_000

// maxScrypt limits the memory of scrypt, in bytes. openssl uses 16 MiB.
const maxScrypt = 256 << 20

var errPassword = errors.New("the password is wrong")

// budget is the number of rounds of key derivation that are left for a store.
type budget struct{ left int }

func newBudget() *budget { return &budget{maxRounds} }

func (b *budget) spend(rounds int) error {
	if rounds < 1 {
		return fmt.Errorf("the key derivation has %d rounds: the store is corrupt", rounds)
	}
	if rounds > b.left {
		return fmt.Errorf("the key derivation of the store takes more than %d rounds: create a store with "+
			"fewer iterations", maxRounds)
	}
	b.left -= rounds
	return nil
}

// unsupportedError says that an algorithm is not supported. It names those that openssl offers.
func unsupportedError(what string, id asn1.ObjectIdentifier) error {
	name := id.String()
	if known, ok := algorithmNames[name]; ok {
		name = known
	}
	return fmt.Errorf("%s %s is not supported: write the file again with the defaults of openssl 3",
		what, name)
}

var algorithmNames = map[string]string{
	"1.2.840.113549.1.5.1":       "PBE-MD2-DES",
	"1.2.840.113549.1.5.4":       "PBE-MD2-RC2-64",
	"1.2.840.113549.2.4":         "MD4",
	"1.3.36.3.2.1":               "RIPEMD-160",
	"1.2.156.10197.1.401":        "SM3",
	"1.3.6.1.4.1.1722.12.2.1.16": "BLAKE2b",
	"1.3.6.1.4.1.1722.12.2.2.8":  "BLAKE2s",
	"1.2.392.200011.61.1.1.1.2":  "Camellia-128",
	"1.2.392.200011.61.1.1.1.3":  "Camellia-192",
	"1.2.392.200011.61.1.1.1.4":  "Camellia-256",
	"1.2.410.200046.1.1.2":       "ARIA-128",
	"1.2.410.200046.1.1.7":       "ARIA-192",
	"1.2.410.200046.1.1.12":      "ARIA-256",
	"1.2.410.200004.1.4":         "SEED",
	"1.2.840.113533.7.66.10":     "CAST5",
	"1.3.6.1.4.1.3029.1.2":       "Blowfish",
	"1.2.840.113549.3.4":         "RC4",
	"1.2.156.10197.1.104.2":      "SM4",
	"2.16.840.1.101.3.4.1.3":     "AES-128-OFB",
	"2.16.840.1.101.3.4.1.23":    "AES-192-OFB",
	"2.16.840.1.101.3.4.1.43":    "AES-256-OFB",
	"2.16.840.1.101.3.4.1.4":     "AES-128-CFB",
	"2.16.840.1.101.3.4.1.24":    "AES-192-CFB",
	"2.16.840.1.101.3.4.1.44":    "AES-256-CFB",
}

// hashes maps the identifiers of hash functions, and those of HMAC with the same function.
var hashes = map[string]func() hash.Hash{
	"1.2.840.113549.2.5": md5.New, "1.2.840.113549.2.6": md5.New,
	"1.3.14.3.2.26": sha1.New, "1.2.840.113549.2.7": sha1.New,
	"2.16.840.1.101.3.4.2.4": sha256.New224, "1.2.840.113549.2.8": sha256.New224,
	"2.16.840.1.101.3.4.2.1": sha256.New, "1.2.840.113549.2.9": sha256.New,
	"2.16.840.1.101.3.4.2.2": sha512.New384, "1.2.840.113549.2.10": sha512.New384,
	"2.16.840.1.101.3.4.2.3": sha512.New, "1.2.840.113549.2.11": sha512.New,
	"2.16.840.1.101.3.4.2.5": sha512.New512_224, "1.2.840.113549.2.12": sha512.New512_224,
	"2.16.840.1.101.3.4.2.6": sha512.New512_256, "1.2.840.113549.2.13": sha512.New512_256,
	"2.16.840.1.101.3.4.2.7":  func() hash.Hash { return sha3.New224() },
	"2.16.840.1.101.3.4.2.8":  func() hash.Hash { return sha3.New256() },
	"2.16.840.1.101.3.4.2.9":  func() hash.Hash { return sha3.New384() },
	"2.16.840.1.101.3.4.2.10": func() hash.Hash { return sha3.New512() },
}

func findHash(id asn1.ObjectIdentifier) (func() hash.Hash, error) {
	if h, ok := hashes[id.String()]; ok {
		return h, nil
	}
	return nil, unsupportedError("the hash function", id)
}

// utf16Password returns a password as Java's JKS stores and the key derivation of PKCS12 encode it.
func utf16Password(password string) []byte {
	var out []byte
	for _, c := range utf16.Encode([]rune(password)) {
		out = append(out, byte(c>>8), byte(c))
	}
	return out
}

// pkcs12Password returns the bytes of a password for derivePKCS12. They end with a zero character.
func pkcs12Password(password string) []byte { return append(utf16Password(password), 0, 0) }

// The purposes of the keys that derivePKCS12 makes.
const (
	forKey = 1
	forIV  = 2
	forMAC = 3
)

// derivePKCS12 derives size bytes from a password (RFC 7292, appendix B).
func derivePKCS12(
	newHash func() hash.Hash, purpose byte, password, salt []byte, rounds, size int,
) []byte {
	h := newHash()
	v := h.BlockSize()
	seed := append(repeatToBlocks(salt, v), repeatToBlocks(password, v)...)
	first := make([]byte, v)
	for i := range first {
		first[i] = purpose
	}
	var out []byte
	for {
		h.Reset()
		h.Write(first)
		h.Write(seed)
		sum := h.Sum(nil)
		for range rounds - 1 {
			h.Reset()
			h.Write(sum)
			sum = h.Sum(sum[:0])
		}
		if out = append(out, sum...); len(out) >= size {
			return out[:size]
		}
		for at := 0; at < len(seed); at += v {
			carry := 1
			for i := v - 1; i >= 0; i-- {
				carry += int(seed[at+i]) + int(sum[i%len(sum)])
				seed[at+i] = byte(carry)
				carry >>= 8
			}
		}
	}
}

// repeatToBlocks repeats b until it fills whole blocks.
func repeatToBlocks(b []byte, block int) []byte {
	if len(b) == 0 {
		return nil
	}
	out := make([]byte, (len(b)+block-1)/block*block)
	for i := range out {
		out[i] = b[i%len(b)]
	}
	return out
}

// derivePKCS5 derives 16 bytes from a password by PBKDF1 (RFC 8018, section 5.1).
func derivePKCS5(newHash func() hash.Hash, password, salt []byte, rounds int) []byte {
	h := newHash()
	h.Write(password)
	h.Write(salt)
	sum := h.Sum(nil)
	for range rounds - 1 {
		h.Reset()
		h.Write(sum)
		sum = h.Sum(sum[:0])
	}
	return sum[:16]
}

type pbkdf2Params struct {
	Salt      asn1.RawValue
	Rounds    int
	KeyLength int                      `asn1:"optional"`
	PRF       pkix.AlgorithmIdentifier `asn1:"optional"`
}

type scryptParams struct {
	Salt      []byte
	N, R, P   int
	KeyLength int `asn1:"optional"`
}

// deriveKey derives a key by the function and the parameters that a store names. size is the length
// of the key if the parameters do not state one.
func deriveKey(
	kdf pkix.AlgorithmIdentifier, password string, size int, work *budget,
) ([]byte, error) {
	switch kdf.Algorithm.String() {
	case "1.2.840.113549.1.5.12":
		var p pbkdf2Params
		if !parse(kdf.Parameters.FullBytes, &p) || p.Salt.Tag != asn1.TagOctetString {
			return nil, errors.New("the PBKDF2 parameters are malformed")
		}
		newHash := sha1.New
		if len(p.PRF.Algorithm) > 0 {
			var err error
			if newHash, err = findHash(p.PRF.Algorithm); err != nil {
				return nil, err
			}
		}
		if err := work.spend(p.Rounds); err != nil {
			return nil, err
		}
		return pbkdf2.Key(newHash, password, p.Salt.Bytes, p.Rounds, keySize(p.KeyLength, size))
	case "1.3.6.1.4.1.11591.4.11":
		var p scryptParams
		if !parse(kdf.Parameters.FullBytes, &p) {
			return nil, errors.New("the scrypt parameters are malformed")
		}
		if p.N < 2 || p.R < 1 || p.P < 1 || p.N > maxScrypt/128/p.R || p.P > maxRounds/p.N/p.R {
			return nil, fmt.Errorf("scrypt with N=%d, r=%d, p=%d takes too much time or "+
				"memory: use the defaults of openssl", p.N, p.R, p.P)
		}
		if err := work.spend(p.N * p.R * p.P); err != nil {
			return nil, err
		}
		return scrypt.Key([]byte(password), p.Salt, p.N, p.R, p.P, keySize(p.KeyLength, size))
	}
	return nil, unsupportedError("the key derivation", kdf.Algorithm)
}

// keySize returns the length that the parameters state, if it can be that of a key.
func keySize(stated, size int) int {
	if stated > 0 && stated <= 64 {
		return stated
	}
	return size
}

// computeHMAC returns the HMAC of data.
func computeHMAC(newHash func() hash.Hash, key, data []byte) []byte {
	h := hmac.New(newHash, key)
	h.Write(data)
	return h.Sum(nil)
}
