// Package vfstest runs tests under the rules that Windows has for open files. Start with Main.
// On Linux, Shortage makes a test run out of descriptors.
package vfstest

import (
	"flag"
	"testing"

	"weir/internal/testkit/testenv"
	"weir/wal/vfs"
)

// Main is the TestMain of packages that change files. Short tests run under the rules of Windows
// (see vfs.WindowsRules), and long tests and those with the race detector under the rules of this
// system. It returns the exit code.
func Main(m *testing.M) int {
	flag.Parse()
	if testing.Short() && !testenv.RaceEnabled {
		vfs.UseWindowsRules()
	}
	return m.Run()
}
