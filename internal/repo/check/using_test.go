//go:build unix

package main

import (
	"strings"
	"testing"
)

func TestSelectUsing(t *testing.T) {
	enterRepository(t, map[string]string{
		"go.mod": "module m\n",
		"a/a_test.go": `package a
func TestDirect(t *T) { _ = testing.Short() }
func TestHelper(t *T) { long(t) }
func TestOther(t *T) {} // testing.Short`,
		"a/long_test.go": "package a\nfunc long(t *T) { _ = testing.Short() }",
		"b/b_test.go":    "package b\nfunc TestPlain(t *T) { long(t) }",
	})
	args, err := selectUsing(`testing\.Short`)
	must(t, err)
	if got, want := strings.Join(args, " "), "-run ^(TestDirect|TestHelper)$ ./a"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if _, err := selectUsing("nothing"); err == nil {
		t.Error("an empty selection is no error")
	}
}
