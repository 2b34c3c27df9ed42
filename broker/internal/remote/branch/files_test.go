package branch

import (
	"bytes"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"weir/protocol"
	"weir/protocol/record"
)

// TestDamagedPoint loads files that are missing, cut, changed or from another version.
func TestDamagedPoint(t *testing.T) {
	dir := t.TempDir()
	if _, err := LoadPoint(dir); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
	p := Point{Topics: []Topic{{Name: "t", Partitions: []Partition{
		{End: 5, Epoch: 3, Epochs: []EpochStart{{Epoch: 1, Start: 0}, {Epoch: 3, Start: 4}}},
	}}}}
	if err := p.Save(dir); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, PointFile)
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := decodePoint(good); err != nil {
		t.Fatal(err)
	}
	for name, data := range map[string]string{
		"empty":   "",
		"cut":     string(good[:len(good)-3]),
		"changed": strings.Replace(string(good), `"end":5`, `"end":6`, 1),
		"newer":   strings.Replace(string(good), "version 1", "version 2", 1),
	} {
		if err := os.WriteFile(path, []byte(data), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := LoadPoint(dir); !errors.Is(err, protocol.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	p.Topics[0].Partitions[0].Epochs[1].Start = 5
	if err := p.Save(dir); !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("an epoch that begins at the end: %v", err)
	}
}

// FuzzPoint decodes any text behind a correct header. What it accepts can be saved and loaded
// again.
func FuzzPoint(f *testing.F) {
	f.Add(`{"topics":[{"name":"t","partitions":[{"first":1,"end":5,"epoch":3,` +
		`"epochs":[{"epoch":1,"start":1}]}]}],"groups":[{"id":"g","offsets":[{"topic":"t","offset":5}]}]}`)
	f.Add(`{"topics":[{"name":"t","sourceId":"AAAAAAAAAAAAAAAAAAAAAQ"}]}`)
	f.Fuzz(func(t *testing.T, text string) {
		p, err := decodePoint(encodeText([]byte(text)))
		if err != nil {
			return
		}
		again, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := decodePoint(encodeText(again)); err != nil {
			t.Fatal(err)
		}
	})
}

// FuzzAborted reads any files. What it accepts must be what was written.
func FuzzAborted(f *testing.F) {
	g := abortedGroup{from: 3, to: 9, txns: []record.AbortedTxn{{ProducerID: 1, FirstOffset: 2, LastOffset: 8}}}
	f.Add(append(g.encode(), g.encode()...))
	f.Fuzz(func(t *testing.T, data []byte) {
		groups, size := parseAborted(data, 100)
		var again []byte
		for i := range groups {
			again = append(again, groups[i].encode()...)
		}
		if !bytes.Equal(again, data[:size]) {
			t.Errorf("%x became %x", data[:size], again)
		}
	})
}

// TestSlowSource adapts the size of requests to a connection with 100 KB/s, and then to a fast one.
func TestSlowSource(t *testing.T) {
	s := stream{limit: maxFetch}
	for range 10 {
		size := s.sizeOfRequest(maxAhead)
		s.adaptLimit(size, time.Duration(size)*time.Second/100_000)
	}
	if got := s.sizeOfRequest(maxAhead); got != minFetch {
		t.Errorf("a slow source gets requests for %d bytes", got)
	}
	for range 10 {
		s.adaptLimit(s.sizeOfRequest(maxAhead), 100*time.Millisecond)
	}
	if got := s.sizeOfRequest(maxAhead); got != maxFetch || s.isNear {
		t.Errorf("a fast source gets requests for %d bytes", got)
	}
	s.adaptLimit(maxFetch, time.Millisecond)
	if got := s.sizeOfRequest(maxAhead); got != nearFetch || !s.isNear {
		t.Errorf("a source on this machine gets requests for %d bytes", got)
	}
}
