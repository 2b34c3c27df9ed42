package certificate

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"
)

const (
	authorityFile = "ca.pem"
	authorityKey  = "ca.key"

	authorityLifetime = 10 * 365 * 24 * time.Hour
	// Apple's systems refuse certificates that are valid for longer.
	certificateLifetime = 825 * 24 * time.Hour
)

// authority signs certificates.
type authority struct {
	certificate *x509.Certificate
	key         crypto.Signer
}

// openAuthority reads the authority of a folder. If the folder has none, openAuthority creates one.
func openAuthority(dir string) (*authority, error) {
	certificate, err := readPEM(filepath.Join(dir, authorityFile), "CERTIFICATE")
	if errors.Is(err, fs.ErrNotExist) {
		return createAuthority(dir)
	}
	if err != nil {
		return nil, err
	}
	key, err := readPEM(filepath.Join(dir, authorityKey), "PRIVATE KEY")
	if err != nil {
		return nil, fmt.Errorf("the CA in %s cannot sign certificates: %w", filepath.Join(dir, authorityFile), err)
	}
	a := &authority{}
	if a.certificate, err = x509.ParseCertificate(certificate); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, authorityFile), err)
	}
	parsed, err := x509.ParsePKCS8PrivateKey(key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, authorityKey), err)
	}
	signer, ok := parsed.(crypto.Signer)
	if !ok {
		return nil, fmt.Errorf("%s: this key type cannot sign certificates", filepath.Join(dir, authorityKey))
	}
	a.key = signer
	return a, nil
}

func createAuthority(dir string) (*authority, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Weir test authority"},
		NotAfter:              time.Now().Add(authorityLifetime),
		IsCA:                  true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign,
	}
	certificate, key, err := newCertificate(template, nil)
	if err != nil {
		return nil, err
	}
	parsed, err := x509.ParseCertificate(certificate.Bytes)
	if err != nil {
		return nil, err
	}
	encoded, err := encodeKey(key)
	if err != nil {
		return nil, err
	}
	// The key comes first: without the certificate, the next call starts again.
	if err := writePEM(filepath.Join(dir, authorityKey), 0o600, encoded); err != nil {
		return nil, err
	}
	return &authority{parsed, key}, writePEM(filepath.Join(dir, authorityFile), 0o644, certificate)
}

// issue creates a key and a certificate for a common name, and for the hosts of a broker.
func (a *authority) issue(name string, hosts []string) (certificate, key *pem.Block, err error) {
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotAfter:    time.Now().Add(certificateLifetime),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	certificate, signer, err := newCertificate(template, a)
	if err != nil {
		return nil, nil, err
	}
	key, err = encodeKey(signer)
	return certificate, key, err
}

// newCertificate creates a key, and a certificate for it from a template. Without an issuer, the
// certificate signs itself.
func newCertificate(template *x509.Certificate, issuer *authority) (*pem.Block, crypto.Signer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template.NotBefore = time.Now().Add(-time.Hour) // the clocks of other machines may be slow
	parent := template
	var signer crypto.Signer = key
	if issuer != nil {
		parent = issuer.certificate
		signer = issuer.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return nil, nil, err
	}
	return &pem.Block{Type: "CERTIFICATE", Bytes: der}, key, nil
}

// encodeKey encodes a private key as PKCS #8, the only format that Java reads.
func encodeKey(key crypto.Signer) (*pem.Block, error) {
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return &pem.Block{Type: "PRIVATE KEY", Bytes: der}, err
}

// readPEM returns the bytes of the first block in a file, which must have a certain type.
func readPEM(file, kind string) ([]byte, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(text)
	if block == nil || block.Type != kind {
		return nil, fmt.Errorf("%s does not begin with a PEM block of type %q", file, kind)
	}
	return block.Bytes, nil
}

// writePEM writes blocks to a new file.
func writePEM(file string, mode fs.FileMode, blocks ...*pem.Block) error {
	var text []byte
	for _, block := range blocks {
		text = append(text, pem.EncodeToMemory(block)...)
	}
	return writeNew(file, mode, string(text))
}
