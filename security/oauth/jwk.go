package oauth

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rsa"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"
)

// webKey has those members of a JSON Web Key that matter for signatures. The others are not read,
// because products publish some of them in wrong encodings: certificates (x5c), for example, and
// their hashes (x5t).
type webKey struct {
	Kty, Kid, Use, Crv string
	KeyOps             []string `json:"key_ops"`
	N, E, X, Y         string
	D                  string // only private keys have it
}

// parseKeys parses a JSON Web Key Set. It returns the keys that can verify signatures, and one line
// for each key that should be able to do so but is not usable. Like Kafka, it accepts a set without
// keys, because an issuer may create its keys later.
func parseKeys(data []byte) (keys []jose.JSONWebKey, unusual []string, err error) {
	if len(data) > maxKeySet {
		return nil, nil, fmt.Errorf("the key set has more than %d bytes", maxKeySet)
	}
	var set struct {
		Keys *[]json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(data, &set); err != nil || set.Keys == nil {
		return nil, nil, errors.New("this is not a JSON Web Key Set")
	}
	for _, raw := range *set.Keys {
		var k webKey
		if err := json.Unmarshal(raw, &k); err != nil {
			unusual = append(unusual,
				fmt.Sprintf("the key %q cannot be used: a member has the wrong type", k.Kid))
			continue
		}
		if !k.signs() {
			continue
		}
		public, err := k.public()
		if err != nil {
			unusual = append(unusual, fmt.Sprintf("the key %q cannot be used: %v", k.Kid, err))
			continue
		}
		if k.D != "" {
			unusual = append(unusual,
				fmt.Sprintf("the key %q is published with its private part, so anyone who can read the key "+
					"set can forge tokens", k.Kid))
		}
		if keys = append(keys, jose.JSONWebKey{
			Key:   public,
			KeyID: k.Kid,
			Use:   k.Use,
		}); len(keys) > maxKeys {
			return nil, nil, fmt.Errorf("the set has more than %d keys", maxKeys)
		}
	}
	if len(keys) == 0 {
		unusual = append(unusual,
			"there is no signing key, so no client can authenticate with a token")
	}
	return keys, unusual, nil
}

// signs reports whether a key is meant for signatures. The algorithm (alg) does not matter: Kafka
// also uses a key for the other algorithms of its type.
func (k *webKey) signs() bool {
	return (k.Use == "" || k.Use == "sig") &&
		(k.KeyOps == nil || slices.Contains(k.KeyOps, "verify"))
}

// public returns the public key that the numbers of k describe.
func (k *webKey) public() (any, error) {
	switch k.Kty {
	case "RSA":
		return k.rsa()
	case "EC":
		return k.ec()
	case "OKP":
		x, err := decode(k.X)
		if k.Crv != "Ed25519" {
			return nil, fmt.Errorf("the curve %q is not supported", k.Crv)
		}
		if err != nil || len(x) != ed25519.PublicKeySize {
			return nil, errors.New("its parameter x is malformed")
		}
		return ed25519.PublicKey(x), nil
	}
	return nil, fmt.Errorf("the type %q is not supported", k.Kty)
}

func (k *webKey) rsa() (*rsa.PublicKey, error) {
	n, errN := decode(k.N)
	e, errE := decode(k.E)
	exponent := new(big.Int).SetBytes(e)
	if errN != nil || errE != nil || exponent.BitLen() < 2 || exponent.BitLen() > 31 {
		return nil, errors.New("its parameters n and e are malformed")
	}
	out := &rsa.PublicKey{N: new(big.Int).SetBytes(n), E: int(exponent.Int64())}
	if out.Size() < minRSABytes {
		return nil, fmt.Errorf("it has %d bits, but secure signatures need %d", out.N.BitLen(),
			minRSABytes*8)
	}
	return out, nil
}

func (k *webKey) ec() (*ecdsa.PublicKey, error) {
	curves := map[string]elliptic.Curve{
		"P-256": elliptic.P256(),
		"P-384": elliptic.P384(),
		"P-521": elliptic.P521(),
	}
	curve := curves[k.Crv]
	if curve == nil {
		return nil, fmt.Errorf("the curve %q is not supported", k.Crv)
	}
	size := (curve.Params().BitSize + 7) / 8
	point := make([]byte, 1, 1+2*size)
	point[0] = 4 // uncompressed
	for _, text := range []string{k.X, k.Y} {
		b, err := decode(text)
		number := new(big.Int).SetBytes(b)
		if err != nil || number.BitLen() > size*8 {
			return nil, errors.New("its parameters x and y are malformed")
		}
		point = append(point, number.FillBytes(make([]byte, size))...)
	}
	out, err := ecdsa.ParseUncompressedPublicKey(curve, point)
	if err != nil {
		return nil, errors.New("its parameters x and y are not a point on the curve")
	}
	return out, nil
}

// decode decodes a number. Like Kafka, it also accepts padding, line breaks and the standard
// alphabet of base64.
func decode(text string) ([]byte, error) {
	text = strings.NewReplacer("+", "-", "/", "_", "=", "", "\r", "", "\n", "", " ",
		"").Replace(text)
	if text == "" {
		return nil, errors.New("there is no number")
	}
	return base64.RawURLEncoding.DecodeString(text)
}
