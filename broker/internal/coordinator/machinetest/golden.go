package machinetest

import (
	"encoding/hex"
	"os"
	"strings"
	"testing"
)

// Golden is a record that Kafka has written.
type Golden struct {
	Name       string
	Key, Value []byte
}

// ReadGolden reads records from a file that a program in compat-tests/kafka has written. Each
// record takes three lines: its name, and the key and the value in hexadecimal form. A tombstone
// has the value null.
func ReadGolden(t testing.TB, file string) []Golden {
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(b)), "\n")
	unhex := func(s string) []byte {
		if s == "null" {
			return nil
		}
		v, err := hex.DecodeString(s)
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	var out []Golden
	for i := 0; i+2 < len(lines); i += 3 {
		out = append(out, Golden{lines[i], unhex(lines[i+1]), unhex(lines[i+2])})
	}
	return out
}
