package ephemeral

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"weir/config"
)

func TestOnlyDataForTestsIsReset(t *testing.T) {
	used, empty := t.TempDir(), t.TempDir()
	absent := filepath.Join(t.TempDir(), "a", "b")
	use := func(dir string) {
		if err := os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	use(used)
	for _, c := range []struct {
		given map[string]string
		want  string // in the error; "" for none
	}{
		{map[string]string{"log.dirs": empty + "," + absent, "metadata.log.dir": filepath.Join(empty, "m")}, ""},
		{map[string]string{"log.dirs": empty}, ""}, // the second start, with data
		{map[string]string{"log.dirs": empty + "," + used}, used + ", which was not created for tests: unset log.dirs"},
		{map[string]string{"log.dir": used}, "unset log.dir (from test)"},
		{map[string]string{"log.dirs": empty, "metadata.log.dir": used}, "unset metadata.log.dir"},
		{map[string]string{"log.dirs": empty, "remote.restore.take.over": "true"}, "tiered storage"},
		{map[string]string{"log.dirs": used, "reset.enable": "true"}, ""},
		{map[string]string{"log.dirs": used}, "not created for tests"}, // that permission does not last
		{map[string]string{"log.dirs": empty, "reset.enable": "false"}, "reset.enable=true"},
	} {
		s, _, err := config.Resolve(config.FromMap(Flag, map[string]string{"reset.enable": "true"}),
			config.FromMap("test", c.given))
		if err != nil {
			t.Fatal(err)
		}
		if err := MarkNew(s); err != nil {
			t.Fatal(err)
		}
		use(empty)
		if err := CheckReset(s); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: got %v, want %q", c.given, err, c.want)
		}
	}
}
