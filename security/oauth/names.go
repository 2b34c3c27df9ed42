package oauth

import (
	"encoding/base64"
	"slices"
	"strings"
	"time"

	"weir/security/sasl"
)

// Names reads the users of tokens that another server checks.
type Names struct {
	User   string // the claim that has the name of the user; empty means sub
	Groups string // the claim that lists the groups of the user; empty if there is none
}

// Read returns the user of a token, or nil if the token does not say who that is.
func (n Names) Read(token string) *sasl.Identity {
	claim := n.User
	if claim == "" {
		claim = "sub"
	}
	c := readClaims(token)
	name, _ := c[claim].(string)
	if name = strings.TrimSpace(name); name == "" {
		return nil
	}
	return &sasl.Identity{
		Name: name, Groups: n.groups(c), HasUnknownGroups: !n.listsGroups(c), PossibleGroups: n.possibleGroups(c),
	}
}

// ReadExpiry returns when a token expires, or the zero time if it does not say.
func ReadExpiry(token string) time.Time {
	if ms, ok := readClaims(token).timeMs("exp"); ok {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// ReadPossibleGroups returns the parts of a groups claim that is a string. "staff contractors" may
// list two groups, but "Domain Admins" is one, so the parts must not grant anything.
func (n Names) ReadPossibleGroups(token string) []string { return n.possibleGroups(readClaims(token)) }

func (n Names) possibleGroups(c claims) (parts []string) {
	text, _ := c[n.Groups].(string)
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' || r == ';' }) {
		parts = append(append(parts, strings.TrimSpace(part)), strings.Fields(part)...)
	}
	return slices.Compact(parts)
}

// ReadGroups returns the groups of the user of a token.
func (n Names) ReadGroups(token string) []string { return n.groups(readClaims(token)) }

// ListsGroups reports whether a token lists all groups of its user. An empty list does. A token
// without the claim does not: Microsoft Entra omits it for users of more than 200 groups.
func (n Names) ListsGroups(token string) bool { return n.listsGroups(readClaims(token)) }

func (n Names) listsGroups(c claims) bool {
	// The claims in _claim_names are stored at another server (OpenID Connect Core, 5.6.2).
	elsewhere, _ := c["_claim_names"].(map[string]any)
	if n.Groups == "" || elsewhere[n.Groups] != nil {
		return false
	}
	switch v := c[n.Groups].(type) {
	case string:
		return true
	case []any:
		return len(v) == len(n.groups(c))
	}
	return false
}

func (n Names) groups(c claims) []string {
	if n.Groups == "" {
		return nil
	}
	return c.strings(n.Groups)
}

// readClaims returns the claims of a token, or nil if it is not a signed or unsecured JWT.
func readClaims(token string) claims {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return nil
	}
	payload, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(parts[1], "="))
	if err != nil {
		return nil
	}
	c, _ := parseClaims(payload) // a token that is not readable has no claims
	return c
}
