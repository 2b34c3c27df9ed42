package replica

import (
	"os"
	"testing"

	"weir/internal/sys/budget"
	"weir/protocol/record"
)

func TestRemoteRecordsKeepFewFiles(t *testing.T) {
	f, err := os.CreateTemp(t.TempDir(), "")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := f.WriteString("records"); err != nil {
		t.Fatal(err)
	}
	x := olderReads{files: budget.NewPool("remote", 1, "the test")}
	for _, inMemory := range []int{0, 7} {
		d := record.Data{Pieces: []record.Piece{{FD: int(f.Fd()), N: 7}}, Size: 7}
		t.Cleanup(d.Release)
		if err := x.limitFiles(&d); err != nil || d.InMemory() != inMemory {
			t.Fatalf("%d bytes are in memory, want %d: %v", d.InMemory(), inMemory, err)
		}
		if got, err := ReadAll(&d, new([]byte)); err != nil || string(got) != "records" {
			t.Errorf("got %q, %v", got, err)
		}
	}
}
