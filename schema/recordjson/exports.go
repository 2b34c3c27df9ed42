package recordjson

import (
	"cmp"
	"encoding/json"
	"errors"

	"golang.org/x/text/encoding/charmap"
)

// This file has what is particular to the exports of other tools. An export is imported exactly, or is rejected
// by its name: its unknown fields cannot be ignored, because they change the meaning of the known ones.

var (
	errKcatDecoded = errors.New("this is the output of kcat with a deserializer, which lacks the records' bytes: " +
		`export the topic without -s, or keep only the fields to import, and rename "payload" to "value"`)
	errRedpandaConsole = errors.New("this is an export of Redpanda Console, which lacks the records' bytes: " +
		"export the topic with weir consume --json, or kcat -J")
)

// rejectedFields identify the exports that cannot be imported.
var rejectedFields = map[string]error{
	"key_schema_id": errKcatDecoded, "value_schema_id": errKcatDecoded,
	"key_error": errKcatDecoded, "payload_error": errKcatDecoded,
	"partitionID": errRedpandaConsole,
}

// isKcat reports whether kcat has printed a line. A file that a person has written has no offsets.
func (l *line) isKcat() bool { return l.Payload != nil && l.Offset != nil }

// checkKcat rejects the decoded lines of releases that print no schema id.
func (l *line) checkKcat() error {
	isDecoded := func(raw json.RawMessage) bool { return first(raw) != nil && raw[0] != '"' }
	if l.isKcat() && (isDecoded(l.Key) || isDecoded(l.Payload)) {
		return errKcatDecoded
	}
	return nil
}

// parseBytes parses a line that is not text, for which it returns notText unless it is kcat's. kcat escapes only
// ASCII, and copies other bytes. The tokenizer would replace them, so each crosses it as a character of ISO 8859-1.
func (p *Parser) parseBytes(text []byte, notText error) error {
	text, _ = charmap.ISO8859_1.NewDecoder().Bytes(text) // every byte is a character
	if p.in.read(text); !p.in.isAlone() || p.in.mistyped != nil || !p.in.line.isKcat() {
		return notText
	}
	r, err := &p.record, p.convert()
	encoder := charmap.ISO8859_1.NewEncoder()
	narrow := func(wide []byte) []byte {
		if len(wide) == 0 { // null stays distinct from empty
			return wide
		}
		b, failure := encoder.Bytes(wide)
		if failure != nil {
			err = cmp.Or(err, notText)
		}
		return b
	}
	r.Key, r.Value = Data{Bytes: narrow(r.Key.Bytes)}, Data{Bytes: narrow(r.Value.Bytes)}
	for i, h := range r.Headers {
		r.Headers[i] = Header{string(narrow([]byte(h.Key))), narrow(h.Value)}
	}
	return err
}
