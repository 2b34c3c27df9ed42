package deletions

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "deletions")
	f, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	want := []Deletion{{Topic: "a", Partition: 1, To: 5}, {Topic: "b", Partition: WholeTopic}}
	for _, d := range want {
		if err := f.Add(d); err != nil {
			t.Fatal(err)
		}
	}
	f.Close()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(text, text[:10]...), 0o644); err != nil { // a crash
		t.Fatal(err)
	}
	if f, err = Open(path); err != nil || !slices.Equal(f.Before, want) {
		t.Fatalf("%v, error %v, want %v", f.Before, err, want)
	}
	if err := f.Clear(); err != nil {
		t.Fatal(err)
	}
	f.Close()
	if f, err = Open(path); err != nil || len(f.Before) > 0 {
		t.Fatalf("after Clear: %v, error %v", f.Before, err)
	}
	f.Close()
}

// FuzzParse reads any file. What it accepts must be what was written.
func FuzzParse(f *testing.F) {
	text := []byte(`{"topic":"t","partition":1,"to":5}`)
	f.Add([]byte(checksumOf(text) + " " + string(text) + "\n"))
	f.Fuzz(func(t *testing.T, data []byte) {
		if all, size := parse(data); size > len(data) || len(all) > size {
			t.Errorf("%d deletions in %d of %d bytes", len(all), size, len(data))
		}
	})
}
