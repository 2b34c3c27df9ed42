package security

import (
	"bytes"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"slices"
)

// An authority can partition its revocation list. Each part then says which certificates it covers,
// and proves nothing about others (RFC 5280, 6.3.3).

var (
	oidDeltaIndicator           = asn1.ObjectIdentifier{2, 5, 29, 27}
	oidIssuingDistributionPoint = asn1.ObjectIdentifier{2, 5, 29, 28}
	oidDistributionPoints       = asn1.ObjectIdentifier{2, 5, 29, 31}
)

// listScope says which certificates of its authority a revocation list covers.
type listScope struct {
	points               []string // encoded names of its distribution point; none: all certificates
	skipsCAs, skipsUsers bool
}

// issuingPoint is the extension issuingDistributionPoint.
type issuingPoint struct {
	Name           asn1.RawValue  `asn1:"optional,tag:0"`
	OnlyUsers      bool           `asn1:"optional,tag:1"`
	OnlyCAs        bool           `asn1:"optional,tag:2"`
	OnlyReasons    asn1.BitString `asn1:"optional,tag:3"`
	IsIndirect     bool           `asn1:"optional,tag:4"`
	OnlyAttributes bool           `asn1:"optional,tag:5"`
}

// readScope returns the scope of a list. A list that is incomplete, or whose scope cannot be read,
// covers no certificate. Extensions count whether or not they are critical, as in OpenSSL.
func readScope(list *x509.RevocationList) listScope {
	nothing := listScope{skipsCAs: true, skipsUsers: true}
	if findExtension(list.Extensions, oidDeltaIndicator) != nil {
		return nothing
	}
	der := findExtension(list.Extensions, oidIssuingDistributionPoint)
	if der == nil {
		return listScope{}
	}
	var p issuingPoint
	if _, err := asn1.Unmarshal(der, &p); err != nil || p.OnlyReasons.BitLength > 0 || p.IsIndirect ||
		p.OnlyAttributes {
		return nothing
	}
	points := pointNames(p.Name)
	if len(points) == 0 && len(p.Name.FullBytes) > 0 {
		return nothing
	}
	return listScope{points: points, skipsCAs: p.OnlyUsers, skipsUsers: p.OnlyCAs}
}

// covers reports whether the list would have the certificate if it were revoked.
func (s *listScope) covers(c *x509.Certificate) bool {
	if c.IsCA && s.skipsCAs || !c.IsCA && s.skipsUsers {
		return false
	}
	if len(s.points) == 0 {
		return true
	}
	var points []struct {
		Name    asn1.RawValue  `asn1:"optional,tag:0"`
		Reasons asn1.BitString `asn1:"optional,tag:1"`
	}
	if _, err := asn1.Unmarshal(findExtension(c.Extensions, oidDistributionPoints), &points); err != nil {
		return false
	}
	isListed := func(name string) bool { return slices.Contains(s.points, name) }
	for _, p := range points {
		if p.Reasons.BitLength == 0 && slices.ContainsFunc(pointNames(p.Name), isListed) {
			return true
		}
	}
	return false
}

// includes reports whether s covers all certificates that other covers.
func (s *listScope) includes(other *listScope) bool {
	return (!s.skipsCAs || other.skipsCAs) && (!s.skipsUsers || other.skipsUsers) &&
		(len(s.points) == 0 || slices.Equal(s.points, other.points))
}

// pointNames returns the encoded names in the field distributionPoint.
func pointNames(field asn1.RawValue) (names []string) {
	var choice, name asn1.RawValue
	if _, err := asn1.Unmarshal(field.Bytes, &choice); err != nil {
		return nil
	}
	if choice.Tag != 0 { // a name that is relative to the authority
		return []string{string(choice.FullBytes)}
	}
	for rest := choice.Bytes; len(rest) > 0; {
		var err error
		if rest, err = asn1.Unmarshal(rest, &name); err != nil {
			return nil
		}
		names = append(names, string(name.FullBytes))
	}
	return names
}

func findExtension(all []pkix.Extension, id asn1.ObjectIdentifier) []byte {
	for _, e := range all {
		if e.Id.Equal(id) {
			return e.Value
		}
	}
	return nil
}

// completeChains continues verified chains with the trusted authorities that have signed their last
// certificate. Package x509 ends a chain at the first trusted certificate, but the authority above
// it can have revoked that one.
func completeChains(chains [][]*x509.Certificate, trusted []*x509.Certificate) (all [][]*x509.Certificate) {
	for _, chain := range chains {
		last := chain[len(chain)-1]
		var longer [][]*x509.Certificate
		for _, c := range trusted {
			if !slices.ContainsFunc(chain, c.Equal) && isSignedBy(last, c) && !isSignedBy(last, last) {
				longer = append(longer, append(slices.Clip(chain), c))
			}
		}
		if longer == nil {
			all = append(all, chain)
		}
		all = append(all, completeChains(longer, trusted)...)
	}
	return all
}

// isSignedBy also accepts SHA-1, with which old authorities in a trusted file can be signed.
func isSignedBy(c, authority *x509.Certificate) bool {
	return bytes.Equal(c.RawIssuer, authority.RawSubject) &&
		authority.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil
}
