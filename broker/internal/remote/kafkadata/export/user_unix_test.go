//go:build unix

package export

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestHandOver(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can change the owner of a file")
	}
	for _, c := range []struct{ dir, meta, source, want int }{
		{0, 0, 0, 0}, {0, 0, 41003, 41003}, {0, 41002, 41003, 41002}, {41001, 41002, 41003, 41001},
	} {
		dir, source := t.TempDir(), t.TempDir()
		segment, meta := filepath.Join(dir, "t-0", "0.log"), filepath.Join(source, "meta.properties")
		err := errors.Join(os.Mkdir(filepath.Dir(segment), 0o755), os.WriteFile(segment, nil, 0o644),
			os.WriteFile(meta, nil, 0o644), os.Chown(dir, c.dir, 0), os.Chown(meta, c.meta, 0), os.Chown(source, c.source, 0))
		if err != nil {
			t.Fatal(err)
		}
		if user, err := HandOver(dir, source); user != c.want || err != nil {
			t.Errorf("%+v: user %d, %v", c, user, err)
		}
		for _, path := range []string{dir, segment} {
			if info, err := os.Stat(path); err != nil || int(info.Sys().(*syscall.Stat_t).Uid) != c.want {
				t.Errorf("%+v: %s has another owner: %v", c, path, err)
			}
		}
	}
}
