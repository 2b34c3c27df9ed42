package testseed

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
)

// These are read before a test can change them.
var (
	directory   = packageDirectory()
	environment = os.Environ()
)

// command returns the shell command that runs a test with a seed, from the repository's root. It
// has the variables and flags of this run, because they determine the number of random steps.
func command(test string, seed uint64) string {
	words := []string{fmt.Sprintf("%s=%d", Variable, seed)}
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		// Without WEIR_BIN, the compatibility tests build the binary from the current source.
		if strings.HasPrefix(name, "WEIR_") && name != Variable && name != "WEIR_BIN" {
			words = append(words, name+"="+quote(value))
		}
	}
	words = append(words, "go test -C", directory, "-count=1")
	if testing.Short() {
		words = append(words, "-short")
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			switch {
			case s.Key == "-race" && s.Value == "true":
				words = append(words, s.Key)
			case s.Key == "-tags":
				words = append(words, s.Key, quote(s.Value))
			}
		}
	}
	pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(test), "/", "$/^") + "$"
	words = append(words, "-timeout", flag.Lookup("test.timeout").Value.String(), "-run", quote(pattern))
	return strings.Join(words, " ")
}

func quote(word string) string {
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// packageDirectory returns the working directory relative to the repository's root, or "." outside
// the repository.
func packageDirectory() string {
	dir, err := os.Getwd()
	if err != nil {
		return "."
	}
	for below := "."; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "compat-tests", "go.mod")); err == nil {
			return filepath.ToSlash(below)
		}
		below = filepath.Join(filepath.Base(dir), below)
	}
	return "."
}
