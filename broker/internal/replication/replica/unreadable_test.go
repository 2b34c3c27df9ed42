package replica

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"testing"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/testkit/testdamage"
	"weir/protocol"
	"weir/protocol/record"
	"weir/wal"
)

// misreading is a log whose reads return the result of a function.
type misreading struct {
	Log
	read func(dst *record.Data, from int64) error
}

func (l misreading) ReadRecords(dst *record.Data, from, _ int64, _ int, _ bool) (int, error) {
	return 0, l.read(dst, from)
}

func (l misreading) Read(dst *record.Data, from, _ int64, _ int, _ bool) error {
	return l.read(dst, from)
}

// withWrongCRC returns a log that returns a wrong CRC for the batch at an offset.
func withWrongCRC(log Log, offset int64) Log {
	return misreading{log, func(dst *record.Data, from int64) error {
		var d record.Data
		defer d.Release()
		if err := log.Read(&d, from, log.End(), 1<<20, true); err != nil {
			return err
		}
		all, err := ReadAll(&d, new([]byte))
		all = bytes.Clone(all)
		for rest := all; len(rest) > 0; rest = rest[record.Batch(rest).Size():] {
			if b := record.Batch(rest); b.BaseOffset() == offset {
				b[b.Size()-2] ^= 1
			}
		}
		*dst = record.Data{Pieces: []record.Piece{{Bytes: all, N: len(all)}}, Size: len(all)}
		return err
	}}
}

// A read that fails, or finds nothing where records are, returns an error, and is logged at most
// once.
func TestUnreadableRecordsAreNotSkipped(t *testing.T) {
	for name, c := range map[string]struct {
		err   error
		code  protocol.Code
		lines int
	}{
		"nothing": {nil, protocol.KafkaStorageError, 1},
		"corrupt": {wal.ErrCorrupt, protocol.CorruptMessage, 1},
		"damage":  {&wal.Damage{To: 3}, protocol.CorruptMessage, 0}, // the log reports it
	} {
		b := newBed(t, 1)
		b.close()
		logged := &logCounter{lines: map[string]int{}}
		b.cfg.Log = slog.New(logged)
		b.open()
		id := partition.ID{Topic: b.topic("t", one, 0)}
		b.ok(id, 3)
		useReplica(t, b.m, id, func(r *replica) {
			r.log = misreading{r.log, func(*record.Data, int64) error { return c.err }}
		})
		for range 3 {
			wantCode(t, name, b.read(id, 0).Code, c.code)
		}
		if n := logged.count("read failed"); n != c.lines {
			t.Errorf("%s: logged %d times, want %d", name, n, c.lines)
		}
		b.close()
	}
}

// A broker that interprets records verifies their CRC, because the client no longer can.
func TestInterpretedRecordsAreVerified(t *testing.T) {
	b := newBed(t, 1)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	for i := range int64(2) {
		wantCode(t, "append", b.append(id, 1, batch(1, 1000+i)).Code, protocol.None)
	}
	useReplica(t, b.m, id, func(r *replica) { r.log = withWrongCRC(r.log, 1) })
	for offset, want := range []protocol.Code{protocol.None, protocol.CorruptMessage} {
		var res partition.ReadResult
		b.m.Read(id, &partition.ReadRequest{Offset: int64(offset), MaxBytes: 1 << 20, AtLeastOne: true,
			Format: partition.MessagesV0, LeaderEpoch: -1, LastFetchedEpoch: -1, ReplicaID: -1}, &res)
		wantCode(t, "old format", res.Code, want)
		wantCode(t, "timestamp", b.m.ListOffset(id, 1000+int64(offset), partition.ReadUncommitted, -1, true).Code, want)
	}
}

// A follower appends the batches before a corrupt one, and logs the problem once.
func TestFollowerStopsAtCorruptBatch(t *testing.T) {
	inRing(t, func(x *ring) {
		id := x.topic("t", 1, 2, 3)
		x.isolate(3)
		for range 3 {
			_, _ = x.produce(1, id, 1) // appended, but times out until broker 3 leaves the ISR
		}
		useReplica(t, x.nodes[1].m, id, func(r *replica) { r.log = withWrongCRC(r.log, 1) })
		x.heal(3)
		x.pass(20 * time.Second)
		if _, end := x.end(3, id); end != 1 {
			t.Errorf("the follower ends at offset %d, want 1", end)
		}
		if n := x.logged.count(corruptFetchMessage); n != 1 {
			t.Errorf("logged %d times, want once", n)
		}
	})
}

// A move to another directory keeps the damaged log, with the intact batches after the damage.
func TestDamagedLogIsNotMoved(t *testing.T) {
	inMovers(t, 2, func(x *movers) {
		id := partition.ID{Topic: x.topic("t", one, 0)}
		for range 3 {
			x.ok(id, 1)
		}
		useReplica(t, x.m, id, func(r *replica) { r.log = withWrongCRC(r.log, 1) })
		wantCode(t, "move", x.m.MoveLog(id, "/d1"), protocol.None)
		x.pass(5 * time.Second)
		if len(x.stores[0].removed) > 0 {
			t.Errorf("removed %v", x.stores[0].removed)
		}
	})
}

// An export fails at offsets that cannot be read.
func TestStoredCopyFailsAtDamage(t *testing.T) {
	dir := t.TempDir()
	b := newWALBed(t, dir)
	defer b.close()
	id := partition.ID{Topic: b.topic("t", one, 0)}
	for _, value := range []string{"before", "damaged", "after"} {
		r := record.Builder{LeaderEpoch: -1}
		r.Add(b.nowMs(), nil, []byte(value))
		wantCode(t, "append", b.append(id, 1, r.Bytes()).Code, protocol.None)
	}
	testdamage.Header(t, dir, "damaged")
	stored, err := b.m.Stored(b.img)
	if err != nil {
		t.Fatal(err)
	}
	_, _, err = stored.Copy(context.Background(), "t", id, new([]byte), func(recs []byte) (int64, error) {
		set, err := record.Check(recs)
		return set.Next, err
	})
	if damage, ok := errors.AsType[*wal.Damage](err); !ok || damage.From != 1 {
		t.Errorf("got %v, want damage at offset 1", err)
	}
}
