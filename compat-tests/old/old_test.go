package old

import (
	"encoding/hex"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	compat "weir/compat-tests"
)

func TestMain(m *testing.M) { compat.Main(m) }

// TestOldClients lets every client write, and then every client read the records of all, in two
// processes of the same group. The records of today's clients are among them.
func TestOldClients(t *testing.T) {
	installForPython(t)
	installForNode(t)
	t.Run("common", func(t *testing.T) { testCodecs(t, withoutLZ4) })
	t.Run("lz4", func(t *testing.T) { testCodecs(t, []string{"lz4"}) })
}

// testCodecs runs the clients that support the given compressions.
func testCodecs(t *testing.T, codecs []string) {
	b := compat.Shared(t)
	topic := compat.CreateTopic(t, b, 1)
	for i, c := range clients {
		if !slices.Contains(c.codecs, codecs[0]) {
			continue
		}
		t.Run("write/"+c.name, func(t *testing.T) {
			sets := c.sets(codecs, i)
			start := compat.EndOffset(t, b, topic, 0)
			if err := c.write(b.Addr, topic, sets); err != nil {
				t.Fatal(err)
			}
			checkWritten(t, &c, readFrom(t, b, topic, start), sets)
		})
	}
	writeToday(t, b.Addr, topic, codecs)
	want := readFrom(t, b, topic, 0)
	for _, c := range clients {
		if !slices.Contains(c.codecs, codecs[0]) {
			continue
		}
		t.Run("read/"+c.name, func(t *testing.T) {
			var got []record
			for _, count := range c.shares(want) {
				records, err := c.read(b.Addr, topic, c.group(), count)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, records...)
			}
			compareRecords(t, got, c.seen(want))
		})
	}
}

// largeValue is the size of the largest records, which is near the limit of Kafka's defaults.
const largeValue = 900_000

// firstValue is the value of the first record of each set.
const firstValue = "first"

// sets returns the records that a client writes: the same for each compression, and a large record
// for one of them.
func (c *client) sets(codecs []string, number int) []set {
	start := time.Now().Add(-time.Hour).UnixMilli()
	var sets []set
	for i, codec := range codecs {
		name := strings.ReplaceAll(c.name, " ", "-") + "/" + codec
		records := []record{{key: name, value: firstValue}, {key: "", value: "an empty key"}}
		if c.limits&writesNoNull == 0 {
			records = append(records, record{key: null, value: "no key"},
				record{key: name, value: null}, record{key: name, value: ""})
		}
		for range 5 {
			records = append(records, record{key: name, value: strings.Repeat(name, 50)})
		}
		if i == number%len(codecs) {
			random := rand.NewChaCha8([32]byte{byte(number)})
			value := make([]byte, largeValue/2)
			random.Read(value)
			records = append(records, record{key: name, value: hex.EncodeToString(value)})
		}
		for j := range records {
			records[j].time = start + int64(1000*i+j)
		}
		sets = append(sets, set{codec, records})
	}
	return sets
}

// checkWritten compares the log with what a client has written.
func checkWritten(t *testing.T, c *client, got []record, sets []set) {
	t.Helper()
	var want []record
	for _, s := range sets {
		want = append(want, s.records...)
	}
	for i := range min(len(got), len(want)) {
		want[i].offset = got[i].offset
		switch {
		case c.limits&writesNoTime != 0:
			want[i].time = noTime
		case c.limits&writesOwnTime != 0 && got[i].time > 0:
			want[i].time = got[i].time
		}
	}
	compareRecords(t, got, want)
}

// shares returns how many records each process reads.
func (c *client) shares(records []record) []int {
	if c.limits&hasNoGroups != 0 {
		return []int{len(records)}
	}
	half := len(records) / 2
	for c.limits&readsWholeSets != 0 && records[half].value != firstValue {
		half++
	}
	return []int{half, len(records) - half}
}

// group returns the name of a client's group.
func (c *client) group() string { return strings.ReplaceAll(c.name, " ", "-") }

// seen returns the records as a client sees them.
func (c *client) seen(records []record) []record {
	seen := slices.Clone(records)
	for i := range seen {
		if c.limits&readsNoTime != 0 {
			seen[i].time = noTime
		}
	}
	return seen
}

// compareRecords fails the test at the first difference.
func compareRecords(t *testing.T, got, want []record) {
	t.Helper()
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Fatalf("record %d of %d:\n%s\nwant\n%s", i, len(want), got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Fatalf("%d records, want %d", len(got), len(want))
	}
}
