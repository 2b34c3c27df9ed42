//go:build !windows

package commands

import "os"

// endOfInput is the key that ends the input of a terminal.
const endOfInput = "Ctrl-D"

func isTerminal(f *os.File) bool {
	info, err := f.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull) // a device too
	return err != nil || !os.SameFile(info, null)
}
