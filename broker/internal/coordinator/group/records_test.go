package group

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/machinetest"
	"weir/broker/internal/coordinator/wire"
	"weir/protocol"
)

// readGolden reads the output of compat-tests/kafka/GroupRecords.java.
func readGolden(t testing.TB) []machinetest.Golden {
	return machinetest.ReadGolden(t, "testdata/records/kafka-4.4.0.txt")
}

// encodeKey encodes a key with the functions of this package.
func encodeKey(k *recordKey) []byte {
	switch k.kind {
	case typeOffsetCommit:
		return appendOffsetKey(nil, string(k.group), string(k.topic), k.partition)
	case typeConsumerMember, typeConsumerTargetMember, typeConsumerCurrent, typeConsumerRegex:
		return appendMemberKey(nil, k.kind, string(k.group), string(k.member))
	}
	return appendGroupKey(nil, k.kind, string(k.group))
}

// reencode decodes a value and encodes it again, in the newest version that its fields allow.
func reencode(kind int16, b []byte) ([]byte, error) {
	type value interface {
		append([]byte) []byte
		decode([]byte) error
	}
	var v value
	switch kind {
	case typeLegacyOffsetCommit, typeOffsetCommit:
		o, err := decodeOffsetValue(b)
		if err != nil {
			return nil, err
		}
		return appendOffsetValue(nil, o.offset, o.leaderEpoch, string(o.metadata), o.committedAt, o.expiresAt, o.topicID), nil
	case typeGroupMetadata:
		g, err := decodeGroupValue(b)
		if err != nil {
			return nil, err
		}
		return appendGroupValue(nil, g), nil
	case typeConsumerMetadata:
		v = &consumerMetadataValue{}
	case typeConsumerMember:
		v = &consumerMemberValue{}
	case typeConsumerTarget:
		v = &consumerTargetValue{}
	case typeConsumerTargetMember:
		v = &consumerTargetMemberValue{}
	case typeConsumerCurrent:
		v = &consumerCurrentValue{}
	case typeConsumerRegex:
		v = &consumerRegexValue{}
	default:
		return nil, wire.ErrUnknown
	}
	if err := v.decode(b); err != nil {
		return nil, err
	}
	return v.append(nil), nil
}

// TestRecordsAreKafkas checks that the codec reads Kafka's records and writes the same bytes.
func TestRecordsAreKafkas(t *testing.T) {
	// Kafka no longer writes these versions.
	older := map[string]bool{"offset legacy": true, "offset v0": true, "offset v2": true, "offset v3": true,
		"group v0": true, "group v1": true, "group v2": true, "group v4": true}
	all := readGolden(t)
	if len(all) < 25 {
		t.Fatalf("only %d golden records", len(all))
	}
	for _, g := range all {
		k, err := decodeKey(g.Key)
		if err != nil {
			t.Errorf("%s: key: %v", g.Name, err)
			continue
		}
		if got := encodeKey(&k); !bytes.Equal(got, g.Key) && k.kind != typeLegacyOffsetCommit {
			t.Errorf("%s: key %x, want %x", g.Name, got, g.Key)
		}
		if g.Value == nil {
			continue
		}
		got, err := reencode(k.kind, g.Value)
		if err != nil {
			t.Errorf("%s: %v", g.Name, err)
		} else if bytes.Equal(got, g.Value) == older[g.Name] {
			t.Errorf("%s: value %x, Kafka's %x", g.Name, got, g.Value)
		}
	}
}

// TestOldVersions checks that missing fields of old versions get the same values as in Kafka.
func TestOldVersions(t *testing.T) {
	id := protocol.UUID{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}
	for _, g := range readGolden(t) {
		var version int
		if n, _ := fmt.Sscanf(g.Name, "offset v%d", &version); n == 1 && !strings.Contains(g.Name, "without") {
			v, err := decodeOffsetValue(g.Value)
			want := offsetValue{offset: 1 << 40, leaderEpoch: -1, committedAt: 1234567890123, expiresAt: -1, metadata: v.metadata}
			if version >= 3 {
				want.leaderEpoch = 5
			}
			if version == 1 {
				want.expiresAt = 99
			}
			if version >= 4 {
				want.topicID = id
			}
			if err != nil || string(v.metadata) != "möre" || fmt.Sprint(v) != fmt.Sprint(want) {
				t.Errorf("%s: %+v %v, want %+v", g.Name, v, err, want)
			}
		}
		if n, _ := fmt.Sscanf(g.Name, "group v%d", &version); n == 1 {
			v, err := decodeGroupValue(g.Value)
			if err != nil {
				t.Errorf("%s: %v", g.Name, err)
				continue
			}
			m := v.members[0]
			if (m.instance != nil) != (version >= 3) || (m.rebalanceMs == 60000) != (version >= 1) || (v.since == 5000) != (version >= 2) ||
				m.sessionMs != 45000 || string(m.assignment) != "assigned" || v.members[1].id != "m2" || v.generation != 12 {
				t.Errorf("%s: %+v", g.Name, v)
			}
		}
	}
}

// FuzzRecords replays random bytes. Replay must return, and must not allocate more memory than the
// input justifies.
func FuzzRecords(f *testing.F) {
	for _, g := range readGolden(f) {
		f.Add(g.Key, g.Value)
		f.Add(g.Key, append(bytes.Clone(g.Value), 0xff))
		if len(g.Value) > 3 {
			f.Add(g.Key, g.Value[:len(g.Value)-2])
		}
	}
	f.Add([]byte{0, 9, 0, 1, 'g'}, []byte(nil))
	f.Add([]byte{0, 99}, []byte{0, 0})
	f.Fuzz(func(t *testing.T, key, value []byte) {
		m := New(testConfig(), newTestMetadata())
		_ = m.Replay(coordinator.Position{ProducerID: -1}, coordinator.Record{Key: key, Value: value})
		_ = m.Replay(coordinator.Position{Offset: 1, ProducerID: 7}, coordinator.Record{Key: key, Value: value})
		m.ReplayMarker(coordinator.Position{Offset: 2, ProducerID: 7}, true)
		m.Elected(1000)
		if k, err := decodeKey(key); err == nil && value != nil {
			if b, err := reencode(k.kind, value); err == nil {
				if again, err := reencode(k.kind, b); err != nil || !bytes.Equal(b, again) {
					t.Fatalf("decoding what we wrote: %v\n%x\n%x", err, b, again)
				}
			}
		}
	})
}
