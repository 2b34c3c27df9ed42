package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/config"
)

func TestMain(m *testing.M) {
	mountInfo = os.DevNull
	os.Exit(m.Run())
}

func TestExpendableDirectories(t *testing.T) {
	defer func(was bool) { kubernetes = was }(kubernetes)
	kubernetes = false
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	mounts := "1 0 0:1 / / rw - overlay overlay rw\n"
	for name, source := range map[string]string{
		"anonymous": "/var/lib/docker/volumes/" + strings.Repeat("a1", 32) + "/_data rw - ext4", "named": "/var/lib/docker/volumes/kafka/_data rw - ext4",
		"bound": "/srv/kafka rw - ext4", "tmpfs": "/ rw - tmpfs", "host-tmpfs": "/kafka rw - tmpfs", "disk": "/ rw - xfs",
		"nerdctl":       "/var/lib/nerdctl/1935db59/volumes/default/" + strings.Repeat("b2", 32) + "/_data rw - ext4",
		"nerdctl-named": "/var/lib/nerdctl/1935db59/volumes/default/kafka/_data rw - ext4",
		"volumes-disk":  "/" + strings.Repeat("c3", 32) + "/_data rw - xfs", "longer-name": "/x" + strings.Repeat("d4", 32) + "/_data rw - xfs",
	} {
		source, rest, _ := strings.Cut(source, " ")
		mounts += fmt.Sprintf("2 1 0:2 %s %s/%s %s none rw\n", source, strings.ReplaceAll(root, " ", `\040`), name, rest)
		if err := errors.Join(os.Mkdir(root+"/"+name, 0o755), os.Symlink(name, root+"/to-"+name)); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("late/disk", root+"/dangling"); err != nil {
		t.Fatal(err)
	}
	list := func(mounts, key, dir string) []string {
		got, _ := expendable(mounts, []config.Source{config.FromMap("test", map[string]string{key: root + "/" + dir})}).Lookup("internal.expendable.dirs")
		return strings.Split(got, ",")
	}
	for dir, want := range map[string]bool{
		"own/new": true, "anonymous": true, "anonymous/new": true, "tmpfs": true, "to-tmpfs/new": true,
		"named": false, "named/new": false, "to-named": false, "to-named/new": false, "bound": false, "host-tmpfs": false, "disk": false, "dangling": false,
		"nerdctl": true, "volumes-disk": true, "nerdctl-named": false, "longer-name": false,
	} {
		for _, key := range []string{"log.dirs", "log.dir", "metadata.log.dir"} {
			if got := list(mounts, key, dir); slices.Contains(got, root+"/"+dir) != want || !slices.Contains(got, root+"/anonymous") {
				t.Errorf("%s=%s: the expendable directories are %v", key, dir, got)
			}
		}
	}
	for dir, want := range map[string]bool{"own/new": true, "anonymous": false, "tmpfs": false, "to-named": false} {
		for _, kubernetes = range []bool{true, false} {
			given := config.FromMap("test", map[string]string{"log.dirs": root + "/" + dir})
			_, warnings, err := config.Resolve(expendable(mounts, []config.Source{given}), given)
			if err != nil || strings.Contains(fmt.Sprint(warnings), dir+" is stored in the container's own files") != want {
				t.Errorf("log.dirs=%s: got the warnings %v (error: %v)", dir, warnings, err)
			}
		}
	}
	if got := list("", "log.dirs", "own"); got[0] != "" {
		t.Errorf("without a list of mounts, %v are expendable", got)
	}
}
