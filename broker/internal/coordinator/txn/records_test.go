package txn

import (
	"bytes"
	"errors"
	"math/rand"
	"reflect"
	"slices"
	"testing"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/machinetest"
	"weir/broker/internal/coordinator/wire"
	"weir/internal/testkit/testseed"
	"weir/protocol"
)

// readGolden reads the output of compat-tests/kafka/TransactionRecords.java.
func readGolden(t testing.TB) []machinetest.Golden {
	return machinetest.ReadGolden(t, "testdata/records/kafka-4.4.0.txt")
}

// TestRecordsAreKafkas checks that the codec reads Kafka's records and writes the same bytes.
func TestRecordsAreKafkas(t *testing.T) {
	all := readGolden(t)
	if len(all) < 30 {
		t.Fatalf("got only %d golden records", len(all))
	}
	for _, g := range all {
		id, err := decodeKey(g.Key)
		if err != nil {
			t.Errorf("%s: key: %v", g.Name, err)
			continue
		}
		if got := appendKey(nil, string(id)); !bytes.Equal(got, g.Key) {
			t.Errorf("%s: got the key %x, want %x", g.Name, got, g.Key)
		}
		if g.Value == nil {
			continue
		}
		v, err := decodeValue(g.Value, nil, func(b []byte) string { return string(b) })
		if err != nil {
			t.Errorf("%s: %v", g.Name, err)
			continue
		}
		if got := appendValue(nil, &v, int16(g.Value[1])); !bytes.Equal(got, g.Value) {
			t.Errorf("%s: got %x, want %x", g.Name, got, g.Value)
		}
	}
}

// TestGoldenFields checks the decoded fields. A codec that confuses two fields in both directions
// would pass the test above.
func TestGoldenFields(t *testing.T) {
	want := map[string]value{
		"ongoing level 0": {producerID: 7, previousID: 7, nextID: -1, timeoutMs: 60000, state: ongoing, startedAt: 1234567890000, updatedAt: 1234567890123, partitions: []partition{{"topic", 3}}},
		"last epoch of version 2, level 2": {producerID: 7, previousID: 7, nextID: 8, epoch: 32767, timeoutMs: 60000, state: prepareCommit, clientVersion: 2, startedAt: 1234567890000,
			updatedAt: 1234567890123, partitions: []partition{{"topic", 3}}},
		"rotated of version 2, level 2": {producerID: 8, previousID: 7, nextID: -1, timeoutMs: 60000, state: completeCommit, clientVersion: 2, startedAt: 1234567890000, updatedAt: 1234567890123},
		"empty level 1":                 {producerID: 7, previousID: 7, nextID: -1, timeoutMs: 60000, state: empty, startedAt: -1, updatedAt: 1234567890123},
	}
	for _, g := range readGolden(t) {
		w, ok := want[g.Name]
		if !ok {
			continue
		}
		delete(want, g.Name)
		if got, err := decodeValue(g.Value, nil, func(b []byte) string { return string(b) }); err != nil || !reflect.DeepEqual(got, w) {
			t.Errorf("%s: got %+v, %v, want %+v", g.Name, got, err, w)
		}
	}
	if len(want) > 0 {
		t.Errorf("these records are missing: %v", want)
	}
}

// TestBadRecords checks that each damaged record is an error and leaves the state unchanged.
func TestBadRecords(t *testing.T) {
	r := rand.New(rand.NewSource(int64(testseed.Get(t))))
	for _, g := range readGolden(t) {
		m := New(testConfig(), defaultMetadata, 1)
		at := coordinator.Position{ProducerID: -1}
		if err := m.Replay(at, coordinator.Record{Key: g.Key, Value: g.Value}); err != nil {
			t.Fatal(err)
		}
		before := hardState(m)
		for n := range g.Key {
			if err := m.Replay(at, coordinator.Record{Key: g.Key[:n], Value: g.Value}); !errors.Is(err, protocol.ErrMalformed) {
				t.Errorf("%s: replay of %d bytes of the key: %v", g.Name, n, err)
			}
		}
		for n := range g.Value {
			if err := m.Replay(at, coordinator.Record{Key: g.Key, Value: g.Value[:n]}); !errors.Is(err, protocol.ErrMalformed) {
				t.Errorf("%s: replay of %d bytes of the value: %v", g.Name, n, err)
			}
		}
		if after := hardState(m); after != before {
			t.Errorf("%s: the state changed to %s from %s", g.Name, after, before)
		}
		for range 200 {
			x := New(testConfig(), defaultMetadata, 1)
			k, v := slices.Clone(g.Key), slices.Clone(g.Value)
			for range 1 + r.Intn(3) {
				if b := [][]byte{k, v}[r.Intn(2)]; len(b) > 0 {
					b[r.Intn(len(b))] = byte(r.Intn(256))
				}
			}
			if x.Replay(at, coordinator.Record{Key: k, Value: v}) == nil {
				x.Elected(1000)
			}
		}
	}
	m := New(testConfig(), defaultMetadata, 1)
	if err := m.Replay(coordinator.Position{}, coordinator.Record{Key: []byte{0, 1, 0, 1, 'x'}, Value: []byte{0, 0}}); !errors.Is(err, wire.ErrUnknown) {
		t.Errorf("replay of a record of another type: %v", err)
	}
	huge := append(wire.Append64(wire.Append16(nil, 1), 7), 0, 0, 0, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0x07)
	if err := m.Replay(coordinator.Position{}, coordinator.Record{Key: appendKey(nil, "x"), Value: huge}); !errors.Is(err, protocol.ErrMalformed) {
		t.Errorf("replay of a record with a length of 2 GiB: %v", err)
	}
}

// FuzzReplay checks that no bytes of the log cause a panic, and that an accepted value is written
// back without a change.
func FuzzReplay(f *testing.F) {
	for _, g := range readGolden(f) {
		f.Add(g.Key, g.Value)
	}
	f.Fuzz(func(t *testing.T, key, val []byte) {
		m := New(testConfig(), defaultMetadata, 1)
		if m.Replay(coordinator.Position{}, coordinator.Record{Key: key, Value: val}) != nil {
			return
		}
		state := hardState(m)
		for id, x := range m.txns {
			again := New(testConfig(), defaultMetadata, 1)
			if err := again.Replay(coordinator.Position{}, coordinator.Record{Key: appendKey(nil, id), Value: appendValue(nil, &x.value, 1)}); err != nil {
				t.Fatal(err)
			}
			if got := hardState(again); got != state {
				t.Fatalf("%s, was %s", got, state)
			}
		}
		m.Elected(1000)
		m.Expired(1000, coordinator.TimerKey{Kind: timerMarkers})
		m.Expired(1<<60, coordinator.TimerKey{Kind: timerAbort})
	})
}
