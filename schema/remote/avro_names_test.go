package remote

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"weir/internal/text/textfile"
)

// A file in ISO 8859-1 stops only the schemas that need it.
func TestInvalidTextBesideAvroFiles(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"Other.avsc": {Data: []byte(`{"type":"record","name":"Other","doc":"` + "\xfc" + `","fields":[]}`)},
		"Part.avsc":  {Data: []byte(`{"type":"record","name":"Part","fields":[]}`)},
	}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]error{"Part": nil, "Other": textfile.ErrNotUTF8} {
		file, _, err := FindAvroFile(name, []string{dir})
		if err != nil || file != filepath.Join(dir, name+".avsc") {
			t.Fatalf("%s is in %q: %v", name, file, err)
		}
		if _, err := ReadSchemaFile(file); !errors.Is(err, want) {
			t.Errorf("reading %s: %v, want %v", name, err, want)
		}
	}
}
