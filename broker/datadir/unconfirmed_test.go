package datadir

import (
	"log/slog"
	"testing"
	"time"

	"weir/config"
	"weir/protocol"
	"weir/wal/vfs"
)

func TestDiscardUnconfirmedKeepsOnlyAFormattedID(t *testing.T) {
	for _, formatted := range []string{"", "4L6g3nShT-eMCtK--X86sw"} {
		must := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		dir := t.TempDir()
		source, err := config.FromSets([]string{"log.dirs=" + dir})
		must(err)
		settings, _, err := config.Resolve(source)
		must(err)
		inspect := func() *Dirs {
			d, err := Inspect(Config{Settings: settings, FS: vfs.OS, Log: slog.New(slog.DiscardHandler),
				NewID: func() protocol.UUID { return protocol.UUID{1} }})
			must(err)
			return d
		}
		if formatted != "" {
			must(writeOwner(vfs.OS, dir, owner{ClusterID: formatted, NodeID: 1, DirectoryID: protocol.UUID{1}}))
		}
		d := inspect()
		must(d.MarkUnconfirmed())
		d.SetOwner("q1Sh-9_ISia_zwGINzRvyQ", 1)
		must(d.Claim())
		for _, discards := range []bool{true, false} {
			path, err := Aside{FS: vfs.OS, Settings: settings}.DiscardUnconfirmed(time.Now(), nil)
			must(err)
			if got := inspect().ClusterID(); got != formatted || (path != "") != discards {
				t.Errorf("cluster id %q, want %q; set aside in %q, want that %t", got, formatted, path, discards)
			}
		}
	}
}
