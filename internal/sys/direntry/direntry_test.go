package direntry

import (
	"io/fs"
	"strings"
	"testing"
	"testing/fstest"
)

func TestKindOf(t *testing.T) {
	const log = "a.b-c-10.4L6g3nShT-eMCtK--X86sw"
	// The names are spelled out, because they are on users' disks. Those of directories end with a slash.
	for want, names := range map[Kind][]string{
		Foreign: {"lost+found/", "certs/", "key.pem", "backup-1/", "notes-cut/", "my-stray/", "old-delete/", "notes.tmp", ".tmp",
			"orders-0/", "__cluster_metadata-0/", "orders-0.0123456789abcdef0123456789abcdef-delete/", "a-01.4L6g3nShT-eMCtK--X86sw/",
			log + ".0123456789-stray", "wal-checkpoint.tmp/", "meta.properties.bak", "kafka-data/", "photos.2024-cut/"},
		Temporary:    {".probe.tmp", ".weir_probe.tmp", "meta.properties.tmp", "wal-checkpoint.tmp", "kafka-data.tmp"},
		Local:        {".lock", ".weir_probe", "bootstrap.records", "created-for-tests"},
		SetAsideData: {"set-aside/"},
		BesideKafka:  {"__cluster_metadata-9/", "__cluster_metadata-10/"},
		Log:          {log + "/", log, log + "-future/", log + "-merging/", log + "-merged/"},
		StrayLog:     {log + ".0123456789-stray/", Renamed(strings.Repeat("x", MaxName), StraySuffix, 1<<63) + "/"},
		CutTail:      {log + ".1700000000000-cut/"},
		DeletedLog:   {log + ".abcdef0123-delete/"},
		State: {"__cluster_metadata/", "meta.properties", ".kafka_cleanshutdown", ".weir_running", ".weir_history",
			"reset.unfinished", "wal-checkpoint", "scrub-checkpoint", "bootstrap.unconfirmed"},
		Source: {"branch-point", "branch-cache/", "branch-deletions", "kafka-data", "kafka-deletions", "kafka-ignored"},
	} {
		stays := want == Foreign || want == Temporary || want == Local || want == SetAsideData || want == BesideKafka
		for _, name := range names {
			file := &fstest.MapFile{}
			base, isDir := strings.CutSuffix(name, "/")
			if isDir {
				file.Mode = fs.ModeDir
			}
			entries, err := fstest.MapFS{base: file}.ReadDir(".")
			if err != nil {
				t.Fatal(err)
			}
			if got := KindOf(entries[0]); got != want || got.BelongsToCluster() == stays {
				t.Errorf("%s has kind %d, want %d; belongs to the cluster: %t", name, got, want, got.BelongsToCluster())
			}
		}
	}
}
