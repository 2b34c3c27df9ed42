package encrypt

import (
	"bytes"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"weir/internal/text/textfile"
)

// fileSource derives data keys from keys of a file. The wrapped form of a data key is the id of the
// file's key, preceded by its length, and a random salt.
type fileSource struct {
	keys   map[string][]byte // by id
	newest string
}

const (
	fileKeySize = 32
	saltSize    = 16
	maxKeyID    = 64
	derivedFor  = "weir encrypt data key"
)

// parseKeyFile parses lines with an id and a key in base64. The last line has the newest key. The
// errors repeat no part of a key.
func parseKeyFile(content []byte) (*fileSource, error) {
	text, err := textfile.Decode(content)
	if err != nil {
		return nil, err
	}
	s := &fileSource{keys: map[string][]byte{}}
	for i, line := range strings.Split(text, "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) != 2 {
			return nil, fmt.Errorf("line %d of the key file: want an id and a key in base64", i+1)
		}
		id := fields[0]
		key, err := base64.StdEncoding.DecodeString(fields[1])
		switch {
		case err != nil || len(key) != fileKeySize:
			return nil, fmt.Errorf("line %d of the key file: the key must be %d bytes in base64", i+1, fileKeySize)
		case len(id) > maxKeyID:
			return nil, fmt.Errorf("line %d of the key file: the id is longer than %d bytes", i+1, maxKeyID)
		case s.keys[id] != nil:
			return nil, fmt.Errorf("line %d of the key file: the id is already used", i+1)
		}
		s.keys[id] = key
		s.newest = id
	}
	if s.newest == "" {
		return nil, errors.New("the key file has no keys")
	}
	return s, nil
}

func (s *fileSource) remote() *service { return nil }

func (s *fileSource) create(string) (key, wrapped []byte, err error) {
	wrapped = append([]byte{byte(len(s.newest))}, s.newest...)
	salt := make([]byte, saltSize)
	if _, err := rand.Read(salt); err != nil {
		return nil, nil, err
	}
	key, err = hkdf.Key(sha256.New, s.keys[s.newest], salt, derivedFor, fileKeySize)
	return key, append(wrapped, salt...), err
}

func (s *fileSource) unwrap(_ string, wrapped []byte) ([]byte, error) {
	if len(wrapped) == 0 || len(wrapped) != 1+int(wrapped[0])+saltSize {
		return nil, &unusable{"the data key is not from a key file"}
	}
	id := wrapped[1 : 1+int(wrapped[0])]
	key := s.keys[string(id)]
	if key == nil {
		return nil, &unusable{fmt.Sprintf("the key file has no key with the id %q", id)}
	}
	return hkdf.Key(sha256.New, key, bytes.Clone(wrapped[1+len(id):]), derivedFor, fileKeySize)
}
