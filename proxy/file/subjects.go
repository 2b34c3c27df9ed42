package file

import (
	"encoding/hex"
	"slices"
	"strings"

	"weir/internal/text/lazyregexp"
)

// The user of a certificate is its subject as Java writes it, see security.DistinguishedName. People
// copy subjects from keytool and OpenSSL, which write them in other ways.

// attributeKey matches the key of an attribute with its equals sign.
const attributeKey = `\s*(?:(?i:OID)\.)?([A-Za-z][A-Za-z0-9]*|[0-9]+(?:\.[0-9]+)+)\s*=\s*`

var (
	beginsWithKey = lazyregexp.New(`^` + attributeKey)
	// A part of a subject is an attribute, or a * for any attributes.
	beginsWithPart = lazyregexp.New(`^(?:` + attributeKey + `|\s*\*\s*(?:[,/]|$))`)
)

// javaKeys maps the keys that keytool and OpenSSL print to those of Java, where they differ.
var javaKeys = map[string]string{
	"S": "ST", "EMAILADDRESS": "1.2.840.113549.1.9.1", "EMAIL": "1.2.840.113549.1.9.1",
	"E": "1.2.840.113549.1.9.1", "SN": "2.5.4.4", "SURNAME": "2.5.4.4", "SERIALNUMBER": "2.5.4.5",
	"T": "2.5.4.12", "TITLE": "2.5.4.12", "DESCRIPTION": "2.5.4.13", "BUSINESSCATEGORY": "2.5.4.15",
	"POSTALCODE": "2.5.4.17", "GN": "2.5.4.42", "GIVENNAME": "2.5.4.42", "INITIALS": "2.5.4.43",
	"GENERATION": "2.5.4.44", "GENERATIONQUALIFIER": "2.5.4.44", "DNQ": "2.5.4.46", "DNQUALIFIER": "2.5.4.46",
	"PSEUDONYM": "2.5.4.65", "ORGANIZATIONIDENTIFIER": "2.5.4.97",
}

// subjectPatterns returns patterns for the names of the users that a subject stands for, or nil if
// text is no subject. A * in it still matches any characters.
//
// keytool prints the attributes in Java's order and OpenSSL in reverse, both with spaces. So the
// patterns have both orders, except for a subject in Java's spelling if exact is set.
func subjectPatterns(text string, exact bool) []string {
	subject := strings.TrimSpace(strings.TrimPrefix(text, "subject="))
	rest, hasSlashes := strings.CutPrefix(subject, "/")
	separators := ",+"
	if hasSlashes {
		separators = "/+"
	}
	if !strings.Contains(rest, "=") || !beginsWithPart().MatchString(rest) {
		return nil
	}
	isJava := !hasSlashes && subject == text
	var parts []string
	for joint := byte(0); ; {
		end := endOfPart(rest, separators)
		part := attributePattern(rest[:end])
		key, _, _ := strings.Cut(rest[:end], "=")
		isJava = isJava && key == strings.TrimSpace(key)
		if joint == '+' {
			parts[len(parts)-1] += "+" + part
		} else {
			parts = append(parts, part)
		}
		if end == len(rest) {
			break
		}
		joint, rest = rest[end], rest[end+1:]
	}
	patterns := []string{strings.Join(parts, ",")}
	if !isJava || !exact {
		slices.Reverse(parts)
		patterns = append(patterns, strings.Join(parts, ","))
	}
	return patterns
}

// endOfPart returns the length of the first part of a subject. OpenSSL does not always escape
// separators in values, so a separator counts only if another part follows.
func endOfPart(s, separators string) int {
	isQuoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '\\':
			i++
		case s[i] == '"':
			isQuoted = !isQuoted
		case !isQuoted && strings.IndexByte(separators, s[i]) >= 0 && beginsWithPart().MatchString(s[i+1:]):
			return i
		}
	}
	return len(s)
}

// attributePattern returns the pattern for one part of a subject.
func attributePattern(part string) string {
	m := beginsWithKey().FindStringSubmatch(part)
	if m == nil {
		return "*"
	}
	key := strings.ToUpper(m[1])
	if java, ok := javaKeys[key]; ok {
		key = java
	}
	value := strings.TrimSpace(part[len(m[0]):])
	if strings.HasPrefix(value, "#") { // it is encoded
		return key + "=" + strings.ToLower(value)
	}
	pieces := unescapeValue(value)
	if key[0] <= '9' {
		// Java writes the encoding of such a value. Its type and its length are left open.
		for i := range pieces {
			pieces[i] = hex.EncodeToString([]byte(pieces[i]))
		}
		return key + "=#????" + strings.Join(pieces, "*")
	}
	for i := range pieces {
		pieces[i] = valueEscapes.Replace(pieces[i])
	}
	return key + "=" + strings.Join(pieces, "*")
}

// valueEscapes adds the escapes of Java, and then those of patterns.
var valueEscapes = strings.NewReplacer(
	`,`, `\\,`, `=`, `\\=`, `+`, `\\+`, `<`, `\\<`, `>`, `\\>`, `#`, `\\#`, `;`, `\\;`, `"`, `\\"`, `\`, `\\\\`,
	`*`, `\*`, `?`, `\?`, `[`, `\[`)

// unescapeValue removes the quotes and escapes of a value, and returns the texts between its
// wildcards. A byte can be escaped as \C3 or \xC3.
func unescapeValue(s string) (pieces []string) {
	if len(s) >= 2 && s[0] == '"' && s[len(s)-1] == '"' {
		s = s[1 : len(s)-1]
	}
	var piece []byte
	for ; s != ""; s = s[1:] {
		switch {
		case s[0] == '*':
			pieces, piece = append(pieces, string(piece)), nil
		case s[0] != '\\' || len(s) == 1:
			piece = append(piece, s[0])
		default:
			digits := strings.TrimPrefix(s[1:], "x")
			if b, _ := hex.DecodeString(digits[:min(2, len(digits))]); len(b) == 1 {
				piece, s = append(piece, b[0]), digits[1:]
			} else {
				piece, s = append(piece, s[1]), s[1:]
			}
		}
	}
	return append(pieces, string(piece))
}
