package realm

import (
	"crypto/md5"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"weir/config"
)

// user is a line of the file: NAME: PASSWORD,ROLE,ROLE.
type user struct {
	password secret
	roles    []string
}

// secret is the hash of a password. Its text form hides it.
type secret struct {
	md5  bool // Jetty can store MD5 hashes, and otherwise stores passwords
	hash string
}

// String hides the hash.
func (secret) String() string { return "[hidden]" }

// GoString hides the hash.
func (secret) GoString() string { return "[hidden]" }

func (s secret) matches(password string) bool {
	want := hashPassword(password, s.md5)
	return subtle.ConstantTimeCompare([]byte(want), []byte(s.hash)) == 1
}

func hashPassword(password string, isMD5 bool) string {
	if isMD5 {
		sum := md5.Sum([]byte(password))
		return hex.EncodeToString(sum[:])
	}
	sum := sha256.Sum256([]byte(password))
	return string(sum[:])
}

// parseUsers reads a properties file with users.
func parseUsers(path string, text []byte) (map[string]user, error) {
	source, err := config.FromProperties(path, text)
	if err != nil {
		return nil, err
	}
	users := map[string]user{}
	for name, value := range source.Values {
		parts := strings.Split(value, ",")
		password, err := parseSecret(strings.TrimSpace(parts[0]))
		if err != nil {
			return nil, fmt.Errorf("%s: user %s: %w", path, name, err)
		}
		u := user{password: password}
		for _, role := range parts[1:] {
			u.roles = append(u.roles, strings.TrimSpace(role))
		}
		users[name] = u
	}
	return users, nil
}

// parseSecret reads a password in one of the forms that Jetty's tool for passwords prints.
func parseSecret(text string) (secret, error) {
	kind, rest, found := strings.Cut(text, ":")
	switch {
	case found && kind == "MD5":
		if len(rest) != 2*md5.Size {
			return secret{}, fmt.Errorf("the text after MD5: has %d characters, instead of %d", len(rest),
				2*md5.Size)
		}
		return secret{md5: true, hash: strings.ToLower(rest)}, nil
	case found && kind == "OBF":
		plain, err := reveal(rest)
		return secret{hash: hashPassword(plain, false)}, err
	case found && (kind == "CRYPT" || kind == "ARGON2"):
		return secret{}, fmt.Errorf("passwords in the form %s:... are not supported: use MD5:..., "+
			"OBF:... or the password itself", kind)
	case text == "":
		return secret{}, fmt.Errorf("the password is empty")
	}
	return secret{hash: hashPassword(text, false)}, nil
}

// reveal returns a password that Jetty has obfuscated. Each byte b of the password, and the byte c
// at the same distance from the end, became a number of four digits in base 36: (127+b+c)*256 +
// 127+b-c. Bytes above 127 became U and 256*b+c.
func reveal(text string) (string, error) {
	var plain []byte
	for len(text) > 0 {
		digits, isWide := strings.CutPrefix(text, "U")
		if len(digits) < 4 {
			return "", fmt.Errorf("the text after OBF: is incomplete")
		}
		n, err := strconv.ParseUint(digits[:4], 36, 32)
		if err != nil {
			return "", fmt.Errorf("the text after OBF: is invalid")
		}
		if isWide {
			plain = append(plain, byte(n>>8))
		} else {
			plain = append(plain, byte((n/256+n%256-254)/2))
		}
		text = digits[4:]
	}
	return string(plain), nil
}
