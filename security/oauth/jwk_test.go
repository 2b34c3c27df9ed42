package oauth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"math/big"
	"slices"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"
)

// Products publish the same numbers in many shapes. Kafka accepted each of these, except those with
// a certificate that cannot be read.
func TestShapesOfKeys(t *testing.T) {
	private, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	n := private.N.Bytes()
	short := base64.RawURLEncoding
	rsaKey := `"kty":"RSA","kid":"k","e":"AQAB","n":"` + short.EncodeToString(n) + `"`
	ours, point := newIssuer(t, "k").key, []byte(nil)
	// Some products cut off the leading zeros of a number.
	for len(point) == 0 || point[1] != 0 {
		ours = newIssuer(t, "k").key
		if point, err = ours.PublicKey.Bytes(); err != nil {
			t.Fatal(err)
		}
	}
	edPublic, _, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	for what, test := range map[string]struct {
		members string
		want    interface{ Equal(crypto.PublicKey) bool }
	}{
		"the numbers only":                {rsaKey, &private.PublicKey},
		"use and algorithm":               {rsaKey + `,"use":"sig","alg":"RS512"`, &private.PublicKey},
		"operations":                      {rsaKey + `,"key_ops":["verify"]`, &private.PublicKey},
		"a hash in hexadecimal":           {rsaKey + `,"x5t":"9F86D081884C7D659A2FEAA0C55AD015A3BF4F1B"`, &private.PublicKey},
		"a hash encoded twice":            {rsaKey + `,"x5t":"` + short.EncodeToString([]byte(strings.Repeat("9F", 20))) + `"`, &private.PublicKey},
		"a long hash encoded twice":       {rsaKey + `,"x5t#S256":"` + short.EncodeToString([]byte(strings.Repeat("9F", 32))) + `"`, &private.PublicKey},
		"a certificate encoded as a text": {rsaKey + `,"x5c":["` + short.EncodeToString([]byte("-----BEGIN CERTIFICATE-----")) + `"]`, &private.PublicKey},
		"no list of certificates":         {rsaKey + `,"x5c":"MIIC"`, &private.PublicKey},
		"an address of certificates":      {rsaKey + `,"x5u":"not a URL %%"`, &private.PublicKey},
		"members of one product":          {rsaKey + `,"issuer":"https://x","cloud_instance_name":{},"nbf":1,"alg":null`, &private.PublicKey},
		"padding":                         {`"kty":"RSA","kid":"k","e":"AQAB","n":"` + base64.URLEncoding.EncodeToString(n) + `"`, &private.PublicKey},
		"the standard alphabet":           {`"kty":"RSA","kid":"k","e":"AQAB","n":"` + base64.StdEncoding.EncodeToString(n) + `"`, &private.PublicKey},
		"leading zeros":                   {`"kty":"RSA","kid":"k","e":"AAAAAAABAAE=","n":"` + short.EncodeToString(append([]byte{0}, n...)) + `"`, &private.PublicKey},
		"a private part":                  {rsaKey + `,"d":"AQ"`, &private.PublicKey},
		"no leading zeros":                {`"kty":"EC","kid":"k","crv":"P-256","x":"` + short.EncodeToString(point[2:33]) + `","y":"` + short.EncodeToString(append([]byte{0}, point[33:]...)) + `"`, &ours.PublicKey},
		"Edwards curve":                   {`"kty":"OKP","kid":"k","crv":"Ed25519","x":"` + short.EncodeToString(edPublic) + `"`, edPublic},
		"beside others":                   {`"kty":"new"},{"kty":"oct","k":"aaaa"},{"kty":5},{` + rsaKey + `},{` + rsaKey + `,"use":"enc","alg":"RSA-OAEP"`, &private.PublicKey},
	} {
		keys, _, err := parseKeys([]byte(`{"keys":[{` + test.members + `}]}`))
		if err != nil || len(keys) != 1 || keys[0].KeyID != "k" || !test.want.Equal(keys[0].Key) {
			t.Errorf("%s: %v, %v", what, keys, err)
		}
	}
}

// A key that is left out has a line that says why, unless it is not for signatures.
func TestKeysThatCannotBeUsed(t *testing.T) {
	weak := rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(1), 1023, 1), E: 65537}
	us := newIssuer(t, "k")
	point := string(keySetJSON(t, us.public()))
	none := "there is no signing key"
	for what, test := range map[string]struct {
		data string
		want []string
	}{
		"a short key":          {string(keySetJSON(t, jose.JSONWebKey{Key: &weak, KeyID: "k"})), []string{`"k" cannot be used: it has 1024 bits`, none}},
		"a private key":        {string(keySetJSON(t, jose.JSONWebKey{Key: us.key, KeyID: "k"})), []string{`"k" is published with its private part`}},
		"a shared key":         {`{"keys":[{"kty":"oct","kid":"k","k":"aaaa"}]}`, []string{`the type "oct" is not supported`, none}},
		"for encryption":       {strings.Replace(point, `"sig"`, `"enc"`, 1), []string{none}},
		"operations":           {strings.Replace(point, `"use":"sig"`, `"key_ops":["encrypt"]`, 1), []string{none}},
		"an unknown curve":     {strings.Replace(point, "P-256", "P-1", 1), []string{`the curve "P-1" is not supported`, none}},
		"not on the curve":     {`{"keys":[{"kty":"EC","kid":"k","crv":"P-256","x":"AQ","y":"AQ"}]}`, []string{"not a point on the curve", none}},
		"no number":            {`{"keys":[{"kty":"RSA","kid":"k","e":"AQAB"}]}`, []string{"n and e are malformed", none}},
		"a member of a type":   {`{"keys":[{"kty":"RSA","kid":"k","n":5}]}`, []string{"wrong type", none}},
		"no keys, as in Kafka": {`{"keys":[]}`, []string{none}},
	} {
		_, unusual, err := parseKeys([]byte(test.data))
		if err != nil || !slices.EqualFunc(unusual, test.want, strings.Contains) {
			t.Errorf("%s: %q, %v", what, unusual, err)
		}
	}
	for what, data := range map[string][]byte{
		"no JSON": []byte("x"), "no set": []byte(`[]`), "no member keys": []byte(`{}`), "too long": make([]byte, maxKeySet+1),
	} {
		if keys, _, err := parseKeys(data); err == nil {
			t.Errorf("%s: %d keys", what, len(keys))
		}
	}
}

// As in Kafka, the algorithm of a key does not limit which tokens it verifies.
func TestKeyOfAnotherAlgorithm(t *testing.T) {
	us := newIssuer(t, "k")
	labelled := strings.Replace(string(keySetJSON(t, us.public())), `"use"`, `"alg":"ES512","use"`, 1)
	keys, _, err := parseKeys([]byte(labelled))
	if err != nil {
		t.Fatal(err)
	}
	signed, err := jose.ParseSignedCompact(us.sign(t, good), algorithms)
	if err != nil {
		t.Fatal(err)
	}
	v := &Validator{keys: &keySet{keys: keys}}
	if _, err := v.verify(signed); err != nil {
		t.Error(err)
	}
	if _, ok := keys[0].Key.(*ecdsa.PublicKey); !ok {
		t.Errorf("%T", keys[0].Key)
	}
}
