package commands

import "unicode/utf8"

// appendText appends a line with a value, and with keys also a key and a tab.
func appendText(out, key, value []byte, keys, terminal bool) []byte {
	if keys {
		out = append(appendData(out, key, terminal), '\t')
	}
	return append(appendValue(out, value, terminal), '\n')
}

// appendValue is appendData, except that a terminal shows null.
func appendValue(out, value []byte, terminal bool) []byte {
	if terminal && value == nil {
		return append(out, "(tombstone)"...)
	}
	return appendData(out, value, terminal)
}

// appendData appends data of a record. For a terminal, it replaces control characters.
func appendData[T string | []byte](out []byte, data T, terminal bool) []byte {
	if !terminal {
		return append(out, data...)
	}
	for _, c := range string(data) { // bytes that are not UTF-8 become U+FFFD
		if c < ' ' && c != '\t' && c != '\n' || c >= 0x7f && c < 0xa0 {
			c = utf8.RuneError
		}
		out = utf8.AppendRune(out, c)
	}
	return out
}
