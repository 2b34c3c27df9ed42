package datadir

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/wal/vfs"
)

// CleanStopName is the file that records a clean stop in a log directory: all logs in it were
// synced when the broker stopped. The name and the keys of the file are Kafka's. It contains the
// epoch of the broker's registration at that time. After a later registration, the file has no
// meaning, so a start need not remove it.
const CleanStopName = direntry.CleanShutdown

type cleanStop struct {
	Version int   `json:"version"`
	Epoch   int64 `json:"brokerEpoch"`
}

// StoppedEpoch returns the epoch of the last registration that ended without a loss of records:
// with a clean stop, or because the process was killed (see runningName). It returns -1 if records
// may be missing, or if the directories have different epochs. The controller then no longer counts
// the replicas as complete (KIP-966).
func (d *Dirs) StoppedEpoch(dirs []partition.DirInfo) int64 {
	epoch := int64(-1)
	for i, info := range dirs {
		// Both files stay after later registrations, so the newer one counts.
		last := max(d.cleanEpoch(info.Path), d.killedEpoch(info.Path))
		if info.Code != protocol.None || i > 0 && last != epoch {
			return -1
		}
		epoch = last
	}
	return epoch
}

// cleanEpoch returns the epoch in the file of MarkStopped, or -1.
func (d *Dirs) cleanEpoch(dir string) int64 {
	text, err := vfs.ReadFile(d.cfg.FS, filepath.Join(dir, CleanStopName))
	var c cleanStop
	if err != nil || json.Unmarshal(text, &c) != nil {
		return -1
	}
	return c.Epoch
}

// MarkStopped records a clean stop in the log directories. All logs must be closed. If it fails,
// the next start is treated like a start after a crash.
func (d *Dirs) MarkStopped(dirs []partition.DirInfo, epoch int64) {
	text := fmt.Appendf(nil, `{"version":0,"brokerEpoch":%d}`, epoch)
	for _, info := range dirs {
		if info.Code != protocol.None {
			continue
		}
		if err := vfs.ReplaceFile(d.cfg.FS, filepath.Join(info.Path, CleanStopName), text, 0o644); err != nil {
			d.cfg.Log.Warn("cannot record the clean shutdown: this broker's replicas will be treated as "+
				"possibly incomplete", "dir", info.Path, "error", err.Error())
		}
	}
}
