package replica

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/internal/report/nodehealth"
	"weir/protocol"
	"weir/wal/vfs"
)

type noSpace struct{ noProbes }

func (noSpace) Usable(string) (int64, error) { return 0, nil }

// A full disk gets the space of expired and deleted records soon, even from active segments.
func TestFullDiskIsRelieved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, 1, "log.retention.ms=-1")
		b.close()
		disk := nodehealth.NewDisk(nodehealth.DiskConfig{
			FS: noSpace{}, Timeout: 5 * time.Second, Changed: func() {}, Log: slog.New(slog.DiscardHandler),
		})
		defer disk.Close()
		b.cfg.OpenStore, b.cfg.FS, b.cfg.Dirs[0].Path, b.cfg.Dirs[0].Disk = nil, vfs.Unsynced, t.TempDir(), disk
		b.open()
		defer b.close()
		ids := map[string]partition.ID{}
		for _, name := range []string{"expired", "deleted", "kept"} {
			ids[name] = partition.ID{Topic: b.topic(name, one, 0)}
			b.ok(ids[name], 1)
			b.ok(ids[name], 1)
		}
		b.set("expired", "retention.bytes", "0")
		wantCode(t, "delete all records", b.m.DeleteRecords(ids["deleted"], 2).Code, protocol.None)
		wantCode(t, "delete a record", b.m.DeleteRecords(ids["kept"], 1).Code, protocol.None)
		for _, isFull := range []bool{false, true} {
			if isFull {
				disk.NoSpace(1)
			}
			time.Sleep(6 * time.Second) // virtual; a full directory applies retention every five seconds
			for name, id := range ids {
				useReplica(t, b.m, id, func(r *replica) {
					if size := r.log.Size(); (size == 0) != (isFull && name != "kept") {
						t.Errorf("topic %s has %d bytes; full disk: %v", name, size, isFull)
					}
				})
			}
		}
	})
}
