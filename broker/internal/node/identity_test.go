package node_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"weir/broker"
	"weir/broker/internal/node/dirguard"
	"weir/config"
	"weir/internal/sys/direntry"
)

func TestReplacedDirectoryStopsTheNode(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows renames no directory with open files")
	}
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	settings, _, err := config.Resolve(config.FromMap("test", map[string]string{
		"log.dirs": dir, "listeners": "PLAINTEXT://127.0.0.1:0", "http.listeners": "", "fsync.enable": "false",
	}))
	if err != nil {
		t.Fatal(err)
	}
	start := func() *broker.Broker {
		b, err := broker.Start(t.Context(), broker.Config{Settings: settings, Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = b.Close() })
		return b
	}
	err = start().Close()
	if text, _ := os.ReadFile(filepath.Join(dir, "meta.properties")); err != nil || !strings.Contains(string(text), "\nweir.origin=") {
		t.Fatalf("after the first run: %v, and meta.properties has %q", err, text)
	}
	b := start()
	if err := errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	if err := b.Wait(); !errors.Is(err, dirguard.ErrReplaced) {
		t.Errorf("the broker stopped with %v", err)
	}
	// The node opens its mark in the background, and an open that overlaps the replacement leaves an empty file.
	isEmptyMark := func(e os.DirEntry) bool {
		info, err := e.Info()
		return err == nil && e.Name() == direntry.History && info.Size() == 0
	}
	if entries, err := os.ReadDir(dir); err != nil || len(slices.DeleteFunc(slices.Clone(entries), isEmptyMark)) > 0 {
		t.Errorf("the other directory has %v: %v", entries, err)
	}
}
