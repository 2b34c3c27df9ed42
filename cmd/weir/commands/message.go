package commands

import "unicode/utf8"

// appendText appends a key and a value, separated by a tab. For a terminal, it replaces control
// characters.
func appendText(out, key, value []byte, keys, terminal bool) []byte {
	write := func(data []byte) {
		if !terminal {
			out = append(out, data...)
			return
		}
		for _, c := range string(data) { // bytes that are not UTF-8 become U+FFFD
			if c < ' ' && c != '\t' && c != '\n' || c >= 0x7f && c < 0xa0 {
				c = utf8.RuneError
			}
			out = utf8.AppendRune(out, c)
		}
	}
	if keys {
		write(key)
		out = append(out, '\t')
	}
	write(value)
	return append(out, '\n')
}
