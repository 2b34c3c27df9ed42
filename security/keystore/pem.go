package keystore

import (
	"crypto"
	"crypto/tls"
	"crypto/x509"
	"encoding/asn1"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/internal/text/textfile"
)

// The errors of PEMKeys for an encrypted key. They name Kafka's setting.
var (
	ErrEncrypted = errors.New("the private key is encrypted: set ssl.key.password")
	ErrPassword  = errors.New("the private key cannot be decrypted: ssl.key.password is wrong")
)

// PEMKeys returns the private key in a PEM text with its certificate chain. The key and the chain
// may be in the same text. The password is only needed for an encrypted key. The notes say what is
// wrong with certificates that can still be used.
func PEMKeys(
	key, chain []byte, password string,
) (keys []tls.Certificate, notes []string, err error) {
	certs, notes, err := pemCertificates(chain)
	if err != nil {
		return nil, nil, err
	}
	k, err := pemKey(key, password)
	if err != nil {
		return nil, nil, err
	}
	// If the key's own certificate is not the first one, the file has the chain in another order.
	if own := slices.IndexFunc(certs, func(c certificate) bool { return isFor(k, &c) }); own > 0 {
		certs = followIssuers(certs[own], certs)
	}
	c, note, err := pairWithChain(k, certs)
	switch {
	case err != nil && len(notes) > 0:
		return nil, nil, fmt.Errorf("%w; %s", err, strings.Join(notes, "; "))
	case err != nil:
		return nil, nil, err
	case note != "":
		notes = append(notes, note)
	}
	return []tls.Certificate{c}, notes, nil
}

// PEMPrivateKey returns the private key in a PEM text. The password is only needed for an encrypted
// key.
func PEMPrivateKey(text []byte, password string) (crypto.PrivateKey, error) {
	return pemKey(text, password)
}

// PEMTrusted returns all certificates in a PEM text. The notes name those that cannot be used.
func PEMTrusted(text []byte) (trusted []*x509.Certificate, notes []string, err error) {
	certs, damage, err := pemCertificates(text)
	if err != nil {
		return nil, nil, err
	}
	trusted, notes, err = selectAuthorities(certs)
	return trusted, append(damage, notes...), err
}

// pemCertificates returns the certificates in a PEM text. damage says which parts of the text are
// damaged. They are ignored, as in Kafka, unless no certificate is left.
func pemCertificates(text []byte) (certs []certificate, damage []string, err error) {
	blocks, damage := pemBlocks(text)
	for _, b := range blocks {
		if !strings.HasSuffix(b.Type, "CERTIFICATE") {
			continue
		}
		// In a TRUSTED CERTIFICATE, openssl adds its own data after the certificate.
		der := b.Bytes
		var first asn1.RawValue
		if _, err := asn1.Unmarshal(der, &first); err == nil {
			der = first.FullBytes
		}
		certs = append(certs, readCertificate(fmt.Sprintf("certificate %d", len(certs)+1), der))
	}
	if len(certs) == 0 {
		return nil, nil, missingError("certificate", damage)
	}
	return certs, damage, nil
}

// missingError returns the error for a PEM text without a certificate or key.
func missingError(what string, damage []string) error {
	return errors.New(strings.Join(append([]string{"the PEM data has no " + what}, damage...),
		"; "))
}

func pemKey(text []byte, password string) (crypto.PrivateKey, error) {
	blocks, damage := pemBlocks(text)
	var found *pem.Block
	for _, b := range blocks {
		if !strings.HasSuffix(b.Type, "PRIVATE KEY") {
			continue
		}
		if found != nil {
			return nil, errors.New("the PEM data has more than one private key")
		}
		found = b
	}
	if found == nil {
		return nil, missingError("private key", damage)
	}
	// DEK-Info marks the encryption of openssl's older formats.
	older := found.Headers["DEK-Info"] != ""
	if !older && found.Type != "ENCRYPTED PRIVATE KEY" {
		return privateKey(found.Bytes)
	}
	if password == "" {
		return nil, ErrEncrypted
	}
	der, err := decryptPEM(found, older, password)
	switch {
	case errors.Is(err, errPassword):
		return nil, ErrPassword
	case err != nil:
		return nil, fmt.Errorf("the private key cannot be decrypted: %w", err)
	}
	return privateKey(der)
}

func decryptPEM(b *pem.Block, older bool, password string) ([]byte, error) {
	if older {
		//nolint:staticcheck // Its encryption is weak, but people have such files.
		der, err := x509.DecryptPEMBlock(b, []byte(password))
		if errors.Is(err, x509.IncorrectPasswordError) || err == nil && !isSequence(der) {
			return nil, errPassword
		}
		if err != nil {
			return nil, fmt.Errorf("%w: convert it with openssl pkcs8 -topk8", err)
		}
		return der, nil
	}
	var k encryptedKey
	if !parse(b.Bytes, &k) {
		return nil, errors.New("its encoding is malformed")
	}
	return k.decrypt([]string{password}, newBudget())
}

const (
	pemBegin = "-----BEGIN "
	pemEnd   = "-----END "
	pemDash  = "-----"
)

// isPEM is also true for invalid text after a byte-order mark, so that pemBlocks reports it.
func isPEM(data []byte) bool {
	text, err := textfile.Secret(data)
	return err != nil || strings.Contains(text, pemBegin)
}

// pemBlocks returns the blocks of a PEM text, and says which ones are damaged. It ignores other
// text. It reads more than encoding/pem does: texts in settings often have spaces or \n in place of
// line breaks, and those in YAML files are indented.
func pemBlocks(data []byte) (blocks []*pem.Block, damage []string) {
	const maxDamage = 3 // later damage is not listed
	text, err := textfile.Secret(data)
	if err != nil {
		return nil, []string{err.Error()}
	}
	parts := strings.Split(strings.ReplaceAll(text, `\n`, "\n"), pemBegin)
	for i, part := range parts[1:] {
		b, err := pemBlock(part)
		if err == nil {
			blocks = append(blocks, b)
		} else if len(damage) < maxDamage {
			damage = append(damage,
				fmt.Sprintf("PEM block %d is malformed: %v", i+1, err))
		}
	}
	return blocks, damage
}

// pemBlock decodes a block. text follows the word BEGIN, and ends before the next block.
func pemBlock(text string) (*pem.Block, error) {
	kind, rest, _ := strings.Cut(text, pemDash)
	end := pemEnd + kind + pemDash
	body, _, found := strings.Cut(rest, end)
	if !found {
		return nil, fmt.Errorf("%q is missing", end[:min(len(end), 60)])
	}
	b := &pem.Block{Type: kind, Headers: map[string]string{}}
	words := strings.Fields(body)
	for len(words) > 1 && strings.HasSuffix(words[0], ":") {
		b.Headers[strings.TrimSuffix(words[0], ":")] = words[1]
		words = words[2:]
	}
	var err error
	b.Bytes, err = base64.StdEncoding.DecodeString(strings.Join(words, ""))
	return b, err
}
