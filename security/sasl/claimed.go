package sasl

import "strings"

// maxClaimed limits the bytes of a claimed name.
const maxClaimed = 256

var scramEscapes = strings.NewReplacer("=2C", ",", "=3D", "=")

// ClaimedPrincipal returns the unverified principal in the first token of PLAIN or SCRAM, for the
// log of a failed authentication. It returns "" for other tokens, also for malformed ones, in which
// any part could be a password.
func ClaimedPrincipal(mechanism string, token []byte) string {
	kind, name := "User:", ""
	switch mechanism {
	case Plain:
		if parts := strings.SplitN(string(token), "\x00", 4); len(parts) == 3 {
			name = parts[1]
		}
	case SCRAM256, SCRAM512:
		if parts := strings.SplitN(string(token), ",", 4); len(parts) == 4 && strings.HasPrefix(parts[2], "n=") {
			name = scramEscapes.Replace(parts[2][len("n="):])
			if hasTokenAuth(string(token)) {
				kind = "DelegationToken:"
			}
		}
	}
	if name == "" {
		return ""
	}
	return kind + name[:min(len(name), maxClaimed)]
}
