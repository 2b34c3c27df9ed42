package security

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"
)

// RevocationError says why a certificate is refused, although an authority has signed it and it has
// not expired.
type RevocationError struct {
	why string
	// Repeated is set if the reason is an outdated list, and was reported earlier.
	Repeated bool
}

func (e *RevocationError) Error() string { return e.why }

// revocationLists are the lists of revoked certificates of several authorities.
type revocationLists []*revocationList

// revocationList has the certificates that an authority has revoked.
type revocationList struct {
	file    string
	list    *x509.RevocationList
	scope   listScope
	revoked map[string]bool // the keys are serial numbers
	// The latest certificate of an authority that the signature of the list was checked with.
	signer   atomic.Pointer[x509.Certificate]
	reported atomic.Bool // that the list is outdated
}

// readRevocationLists reads files in PEM or DER. A file in PEM may have several lists.
func readRevocationLists(files []string) (revocationLists, error) {
	var all revocationLists
	for _, name := range files {
		data, err := os.ReadFile(name)
		if err != nil {
			return nil, err
		}
		lists, err := parseRevocationLists(data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		for _, l := range lists {
			l.file = name
		}
		all = append(all, lists...)
	}
	return all, nil
}

func parseRevocationLists(data []byte) (revocationLists, error) {
	var encoded [][]byte
	for rest := data; ; {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			break
		}
		if block.Type == "X509 CRL" {
			encoded = append(encoded, block.Bytes)
		}
	}
	if len(encoded) == 0 && bytes.HasPrefix(data, []byte{0x30}) { // DER begins so
		encoded = [][]byte{data}
	}
	if len(encoded) == 0 {
		return nil, errors.New("the file has no revocation list in PEM (X509 CRL) or DER")
	}
	var all revocationLists
	for _, der := range encoded {
		list, err := parseRevocationList(der)
		if err != nil {
			return nil, err
		}
		if err := checkWhole(list); err != nil {
			return nil, err
		}
		l := &revocationList{list: list, scope: readScope(list)}
		l.revoked = make(map[string]bool, len(list.RevokedCertificateEntries))
		for _, entry := range list.RevokedCertificateEntries {
			l.revoked[string(entry.SerialNumber.Bytes())] = true
		}
		all = append(all, l)
	}
	return all, nil
}

// parseRevocationList also reads version 1, which x509 refuses. The command openssl ca writes that
// version unless its configuration has crlnumber. Such a list lacks only the field for the version.
func parseRevocationList(der []byte) (*x509.RevocationList, error) {
	var parts struct{ Signed, Algorithm, Signature asn1.RawValue }
	_, err := asn1.Unmarshal(der, &parts)
	if err != nil || bytes.HasPrefix(parts.Signed.Bytes, []byte{asn1.TagInteger}) {
		return x509.ParseRevocationList(der)
	}
	signed := parts.Signed.FullBytes
	version2 := []byte{asn1.TagInteger, 1, 1}
	parts.Signed.Bytes = append(version2, parts.Signed.Bytes...)
	parts.Signed.FullBytes = nil
	if der, err = asn1.Marshal(parts); err != nil {
		return nil, err
	}
	list, err := x509.ParseRevocationList(der)
	if err != nil {
		return nil, err
	}
	list.RawTBSRevocationList = signed
	return list, nil
}

// checkWhole returns an error if a list has only the changes since another one, or not all kinds of
// certificates.
func checkWhole(list *x509.RevocationList) error {
	for _, extension := range list.Extensions {
		if !extension.Critical {
			continue
		}
		if !extension.Id.Equal(oidIssuingDistributionPoint) || !hasOnlyLocation(extension.Value) {
			return fmt.Errorf("the revocation list of %s is not complete by itself (extension %s): use one that "+
				"has all revoked certificates", list.Issuer, extension.Id)
		}
	}
	return nil
}

// hasOnlyLocation reports whether an issuingDistributionPoint says only where the list comes from.
func hasOnlyLocation(der []byte) bool {
	var point, field asn1.RawValue
	if _, err := asn1.Unmarshal(der, &point); err != nil {
		return false
	}
	for rest := point.Bytes; len(rest) > 0; {
		var err error
		if rest, err = asn1.Unmarshal(rest, &field); err != nil || field.Tag != 0 {
			return false
		}
	}
	return true
}

// clockSkew is how far the clock of an authority may be ahead. Without it, each new list could lock
// out all clients for a moment.
const clockSkew = 5 * time.Minute

func (l *revocationList) isEarly(now time.Time) bool {
	return now.Add(clockSkew).Before(l.list.ThisUpdate)
}

// isOutdated reports whether the authority should have issued a new list since, or the list is not
// valid yet.
func (l *revocationList) isOutdated(now time.Time) bool {
	return l.isEarly(now) || !l.list.NextUpdate.IsZero() && now.After(l.list.NextUpdate)
}

func (l *revocationList) explainOutdated(now time.Time) string {
	if l.isEarly(now) {
		return fmt.Sprintf("the revocation list of %s in %s is not valid before %s: the certificates that it "+
			"covers are rejected until then", l.list.Issuer, l.file, l.list.ThisUpdate.Format(time.RFC3339))
	}
	return fmt.Sprintf("the revocation list of %s in %s is valid until %s: the certificates that it covers "+
		"are rejected until the file has a "+
		"new list", l.list.Issuer, l.file, l.list.NextUpdate.Format(time.RFC3339))
}

// isFrom reports whether an authority has signed the list. Two authorities can have one name.
func (l *revocationList) isFrom(authority *x509.Certificate) bool {
	if !bytes.Equal(l.list.RawIssuer, authority.RawSubject) {
		return false
	}
	if known := l.signer.Load(); known != nil && known.Equal(authority) {
		return true
	}
	if l.list.CheckSignatureFrom(authority) != nil {
		return false
	}
	l.signer.Store(authority)
	return true
}

// check returns an error if each way from a certificate to a trusted authority has a certificate
// that is revoked, or whose authority has no valid list.
func (all revocationLists) check(ways [][]*x509.Certificate, now time.Time) error {
	var first error
	for _, way := range ways {
		err := all.checkWay(way, now)
		if err == nil {
			return nil
		}
		if first == nil {
			first = err
		}
	}
	return first
}

func (all revocationLists) checkWay(way []*x509.Certificate, now time.Time) error {
	for i := range len(way) - 1 {
		if err := all.checkCertificate(way[i], way[i+1], now); err != nil {
			return err
		}
	}
	// The last authority is trusted without a list that covers it, unless it has revoked itself.
	last := way[len(way)-1]
	return all.checkListed(last, last)
}

// checkListed returns an error if an authority has issued a certificate, and has it in any list.
func (all revocationLists) checkListed(c, authority *x509.Certificate) error {
	for _, l := range all {
		if l.revoked[string(c.SerialNumber.Bytes())] && l.isFrom(authority) &&
			(c != authority || isSignedBy(c, c)) {
			return &RevocationError{why: fmt.Sprintf("the certificate of %s is revoked", c.Subject)}
		}
	}
	return nil
}

func (all revocationLists) checkCertificate(c, authority *x509.Certificate, now time.Time) error {
	if err := all.checkListed(c, authority); err != nil {
		return err
	}
	var outdated *revocationList
	for _, l := range all {
		if !l.isFrom(authority) || !l.scope.covers(c) {
			continue
		}
		if !l.isOutdated(now) {
			return nil
		}
		outdated = l
	}
	if outdated != nil {
		return &RevocationError{why: outdated.explainOutdated(now), Repeated: outdated.reported.Swap(true)}
	}
	return &RevocationError{why: fmt.Sprintf("the certificate of %s is rejected: there is no revocation list of "+
		"%s that covers it", c.Subject, authority.Subject)}
}

// notes says which authorities are revoked or have no list, and which lists have no valid
// replacement.
func (all revocationLists) notes(trusted []*x509.Certificate, now time.Time) (notes []string) {
	for _, authority := range trusted {
		lists := slices.DeleteFunc(slices.Clone(all), func(l *revocationList) bool { return !l.isFrom(authority) })
		if len(lists) == 0 {
			notes = append(notes, fmt.Sprintf("there is no revocation list of %s: the certificates that it has "+
				"signed are rejected", authority.Subject))
		}
		for _, l := range lists {
			replaces := func(m *revocationList) bool { return !m.isOutdated(now) && m.scope.includes(&l.scope) }
			if !slices.ContainsFunc(lists, replaces) {
				notes = append(notes, l.explainOutdated(now))
				l.reported.Store(true)
			}
		}
		for _, c := range trusted {
			if err := lists.checkListed(c, authority); err != nil && isSignedBy(c, authority) {
				notes = append(notes, fmt.Sprintf("%v: the certificates that it has signed are rejected", err))
			}
		}
	}
	return notes
}
