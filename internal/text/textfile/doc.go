// Package textfile is the one place where the bytes of files, pipes and HTTP bodies become text.
//
// Text is UTF-8, or UTF-16 with a byte-order mark. unicode.BOMOverride decides which, and nothing is
// guessed. Invalid text is an InvalidError, never U+FFFD. Start with Decode; Reader does the same for a
// stream, and Mark for parts that arrive in separate requests.
package textfile
