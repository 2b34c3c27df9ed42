package remote

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"

	"weir/schema"
)

func TestLoadFollowsSolePublicImport(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, fstest.MapFS{
		"wrapper.proto": {Data: []byte(`syntax = "proto3"; import public "leaf.proto";`)},
		"leaf.proto":    {Data: []byte(`syntax = "proto3"; message A {}`)},
	}); err != nil {
		t.Fatal(err)
	}
	f := &SchemaFile{Path: filepath.Join(dir, "wrapper.proto"), Kind: schema.Protobuf}
	if files, err := f.Load(nil, nil, ""); len(files) != 2 || len(f.Needs) != 1 {
		t.Errorf("got %d files and %d references, error %v", len(files), len(f.Needs), err)
	}
}
