package weburl

import "strings"

// Hidden replaces a secret in output.
const Hidden = "[hidden]"

// Redact replaces the passwords in a URL, or in a list of URLs, with Hidden. A user without a
// password is hidden too, because it may be a token.
//
// Errors quote invalid URLs, so Redact does not parse: the scheme may be missing, and a password
// may contain unescaped delimiters. In doubt, it hides too much.
func Redact(text string) string {
	if !strings.Contains(text, "@") || strings.HasPrefix(text, "file:/") {
		return text
	}
	parts := strings.Split(text, "://")
	for i, part := range parts {
		at := strings.LastIndexByte(part, '@')
		if at <= 0 {
			continue
		}
		user, _, hasPassword := strings.Cut(part[:at], ":")
		switch {
		case strings.Contains(user, "/"): // the @ is in the path
		case hasPassword:
			parts[i] = user + ":" + Hidden + part[at:]
		default:
			parts[i] = Hidden + part[at:]
		}
	}
	return strings.Join(parts, "://")
}
