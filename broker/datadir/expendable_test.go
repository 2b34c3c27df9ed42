package datadir

import (
	"testing"

	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/wal/vfs"
)

func TestDirectoryIsStillMounted(t *testing.T) {
	root, _ := layout{"a": oldCluster, "b": oldCluster}.write(t, "wait")
	old := protocol.UUID{'b'}.String()
	for _, test := range []struct {
		missing controller.NodeDir
		volumes string
		want    bool
	}{
		{controller.NodeDir{ID: old, Path: root + "/b"}, "", true},
		{controller.NodeDir{ID: old, Path: root + "/gone"}, root + "/b", true},
		{controller.NodeDir{ID: old, Path: root + "/a"}, root + "/a", false},
		{controller.NodeDir{ID: "node-1"}, root + "/b", true},
		{controller.NodeDir{ID: "node-1"}, root + "/a", false},
	} {
		s, _, err := config.Resolve(config.FromMap("test", map[string]string{"log.dirs": root + "/a", "internal.expendable.dirs": test.volumes}))
		must(t, err)
		d, err := inspect(vfs.Unsynced, s)
		if must(t, err); d.IsMounted(test.missing) != test.want {
			t.Errorf("%+v: got %t", test, !test.want)
		}
	}
}
