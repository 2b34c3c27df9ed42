package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestErrorInATestForOneSystem(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"go.mod":      {Data: []byte("module m\n")},
		"a/a_test.go": {Data: []byte("package a\nimport \"syscall\"\nfunc stop() { syscall.Kill(1, 0) }\n")},
	}); err != nil {
		t.Fatal(err)
	}
	if err := check("darwin", dir); err != nil {
		t.Error(err)
	}
	if err := check("windows", dir); err == nil || !strings.Contains(err.Error(), "undefined: syscall.Kill") {
		t.Errorf("got %v, want an error about syscall.Kill", err)
	}
}
