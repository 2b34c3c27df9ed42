package tools

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"weir/protocol"
)

// parseUUID reads an id as Java's Uuid.fromString does, with its errors.
func parseUUID(text string) (protocol.UUID, error) {
	if len(text) > 24 {
		return protocol.UUID{}, fmt.Errorf("Input string with prefix `%s` is too long to be decoded as a base64 UUID",
			text[:24])
	}
	data, err := base64.RawURLEncoding.DecodeString(strings.TrimRight(text, "="))
	if position, ok := errors.AsType[base64.CorruptInputError](err); ok && int(position) < len(text) {
		return protocol.UUID{}, fmt.Errorf("Illegal base64 character %x", text[position])
	}
	if len(data) != len(protocol.UUID{}) {
		return protocol.UUID{}, fmt.Errorf("Input string `%s` decoded as %d bytes, which is not equal to the "+
			"expected 16 bytes of a base64-encoded UUID", text, len(data))
	}
	return protocol.UUID(data), nil
}
