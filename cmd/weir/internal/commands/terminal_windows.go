package commands

import (
	"os"

	"golang.org/x/term"
)

// endOfInput is the key that ends the input of a terminal.
const endOfInput = "Ctrl-Z and Enter"

// isTerminal asks Windows for the mode of the terminal, because os.SameFile cannot tell a terminal
// from NUL there.
func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }
