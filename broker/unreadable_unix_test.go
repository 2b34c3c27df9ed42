//go:build unix

package broker_test

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/config"
	"weir/internal/testkit/testwait"
	"weir/wal/vfs"
)

// denied cannot list the directories whose paths contain part. Modes would not stop root.
type denied struct {
	vfs.FS
	part string
}

func (d denied) ReadDir(name string) ([]fs.DirEntry, error) {
	if strings.Contains(name, d.part) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
	}
	return d.FS.ReadDir(name)
}

// Metadata that cannot be read is not missing, so the error must not advise removing the logs.
func TestUnreadableMetadata(t *testing.T) {
	ctx := testwait.Context(t)
	source, err := config.FromSets([]string{"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	settings, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	cfg := broker.Config{Settings: settings, Logger: slog.New(slog.DiscardHandler)}
	b, err := broker.Start(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, "t")
	if err = errors.Join(err, client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr(), b.Close()); err != nil {
		t.Fatal(err)
	}

	// Somebody else's directory with a name like that of a Kafka partition does not prevent a start.
	if err := os.Mkdir(settings.LogDirs()[0]+"/.Trash-1000", 0o700); err != nil {
		t.Fatal(err)
	}
	cfg.FS = denied{vfs.OS, ".Trash-1000"}
	if b, err = broker.Start(ctx, cfg); err != nil || b.Close() != nil {
		t.Fatal(err)
	}

	cfg.FS = denied{vfs.OS, "__cluster_metadata/"}
	if b, err = broker.Start(ctx, cfg); err == nil {
		t.Fatal("the broker has started", b.Close())
	}
	for _, want := range []string{fmt.Sprint("owned by user ", os.Geteuid()), fmt.Sprint("runs as user ", os.Geteuid())} {
		if !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "remove") {
			t.Errorf("the error is %q, want a permission error with %q", err, want)
		}
	}
}
