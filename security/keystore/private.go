package keystore

import (
	"crypto"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
)

// unusableKey is the error for a private key that is intact, but of a kind that TLS in Go does not
// support.
type unusableKey struct{ kind string }

func (e *unusableKey) Error() string {
	return fmt.Sprintf("TLS in Go does not support private keys of type %s: use RSA, EC with the curve "+
		"P-256, P-384 or P-521, or Ed25519", e.kind)
}

var keyKinds = map[string]string{
	"1.2.840.10040.4.1":     "DSA",
	"1.2.840.113549.1.3.1":  "Diffie-Hellman",
	"1.2.840.113549.1.1.10": "RSASSA-PSS",
	"1.3.101.110":           "X25519",
	"1.3.101.111":           "X448",
	"1.3.101.113":           "Ed448",
}

var oidEC = asn1.ObjectIdentifier{1, 2, 840, 10045, 2, 1}

// privateKey parses an unencrypted key. Kafka accepts only PKCS#8. privateKey also accepts the
// older formats that openssl writes.
func privateKey(der []byte) (crypto.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err == nil {
		if _, ok := key.(crypto.Signer); !ok {
			return nil, &unusableKey{fmt.Sprintf("%T", key)}
		}
		return key, nil
	}
	if k, err := x509.ParsePKCS1PrivateKey(der); err == nil {
		return k, nil
	}
	if k, err := x509.ParseECPrivateKey(der); err == nil {
		return k, nil
	}
	if kind := keyKind(der); kind != "" {
		return nil, &unusableKey{kind}
	}
	return nil, fmt.Errorf("the private key is malformed: %w", err)
}

// keyKind names the kind of a key that crypto/x509 does not support, or returns "".
func keyKind(der []byte) string {
	var p8 struct {
		Version   int
		Algorithm pkix.AlgorithmIdentifier
		Key       []byte
		Rest      asn1.RawValue `asn1:"optional"`
	}
	var ec struct {
		Version    int
		Key        []byte
		Parameters asn1.RawValue `asn1:"optional,explicit,tag:0"`
		Public     asn1.RawValue `asn1:"optional,explicit,tag:1"`
	}
	switch {
	case parse(der, &p8) && p8.Algorithm.Algorithm.Equal(oidEC):
		return curveKind(p8.Algorithm.Parameters.FullBytes)
	case len(p8.Algorithm.Algorithm) > 0:
		if name, ok := keyKinds[p8.Algorithm.Algorithm.String()]; ok {
			return name
		}
		return p8.Algorithm.Algorithm.String()
	case parse(der, &ec) && ec.Version == 1:
		return curveKind(ec.Parameters.FullBytes)
	}
	return ""
}

func curveKind(parameters []byte) string {
	var curve asn1.ObjectIdentifier
	if parse(parameters, &curve) {
		return "EC with the curve " + curve.String()
	}
	return "EC with explicit parameters (openssl ec -param_enc named_curve converts them)"
}

// decrypt decrypts the key with the first password that is right.
func (k *encryptedKey) decrypt(passwords []string, work *budget) ([]byte, error) {
	err := errPassword
	for _, password := range passwords {
		var der []byte
		switch k.Algorithm.Algorithm.String() {
		case oidJKSKey:
			der, err = decryptJKS(k.Data, password)
		case oidJCEKSKey:
			der, err = decryptJCEKS(k.Algorithm, k.Data, password, work)
		default:
			der, err = decrypt(k.Algorithm, k.Data, password, work)
		}
		if !errors.Is(err, errPassword) {
			return der, err
		}
	}
	return nil, err
}
