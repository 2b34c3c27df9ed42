package group

import "math"

// RenewTimes returns the value of a record that another broker has written, as if it had been
// written now. Offsets and groups would otherwise expire while no broker ran, or during a move. The
// result can be the value itself. The error says why this version cannot read the record.
func RenewTimes(key, value []byte, now int64) ([]byte, error) {
	k, err := decodeKey(key)
	if err != nil {
		return nil, err
	}
	switch k.kind {
	case typeLegacyOffsetCommit, typeOffsetCommit:
		v, err := decodeOffsetValue(value)
		if err != nil {
			return nil, err
		}
		if v.expiresAt != -1 {
			v.expiresAt += min(max(now-v.committedAt, 0), math.MaxInt64-v.expiresAt)
		}
		return appendOffsetValue(nil, v.offset, v.leaderEpoch, string(v.metadata), now, v.expiresAt,
			v.topicID), nil
	case typeGroupMetadata:
		metadata, err := decodeGroupValue(value)
		if err != nil {
			return nil, err
		}
		metadata.since = now
		return appendGroupValue(nil, metadata), nil
	}
	return value, nil
}
