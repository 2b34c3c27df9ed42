package datadir

import (
	"encoding/json"
	"errors"
	"path/filepath"

	"weir/broker/internal/replication/partition"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/wal/vfs"
)

// runningName is the file that a running broker keeps in each log directory. It says where the
// broker runs: see place.
//
// If the process is killed, the kernel still has all records that the broker has written, and
// writes them to the disk. Only a power failure, a crash of the system or a failed file system
// loses records. So the next start counts as one after a clean stop if the file system has stayed
// mounted since then. In Kafka, it counts as a start after a power failure. Neither file vouches
// for the contents of a log: see replica.Manager.Incomplete.
const runningName = direntry.Running

type running struct {
	Version int    `json:"version"`
	Epoch   int64  `json:"brokerEpoch"`
	Place   string `json:"place"`
}

// killedEpoch returns the epoch of the registration whose process was killed, if a log directory
// still has all of its records. Otherwise it returns -1.
func (d *Dirs) killedEpoch(dir string) int64 {
	name := filepath.Join(dir, runningName)
	text, err := vfs.ReadFile(d.cfg.FS, name)
	var r running
	if err != nil || json.Unmarshal(text, &r) != nil || r.Place == "" {
		return -1
	}
	if now, err := place(dir, name); err != nil || now != r.Place {
		return -1
	}
	return r.Epoch
}

// MarkRunning records in the log directories that the broker runs with the epoch of a registration.
// If that fails, a start after the process was killed is treated like one after a power failure.
func (d *Dirs) MarkRunning(dirs []partition.DirInfo, epoch int64) {
	for _, info := range dirs {
		if info.Code != protocol.None {
			continue
		}
		if err := d.markRunning(info.Path, epoch); err != nil {
			d.cfg.Log.Debug("cannot record that the broker is running", "dir", info.Path, "error", err.Error())
		}
	}
}

// markRunning writes the file without a sync, because it has no meaning after a power failure.
func (d *Dirs) markRunning(dir string, epoch int64) error {
	tmp := filepath.Join(dir, runningName+".tmp")
	file, err := d.cfg.FS.Create(tmp)
	if err != nil {
		return err
	}
	here, err := place(dir, tmp)
	if err == nil {
		var text []byte
		text, _ = json.Marshal(running{Epoch: epoch, Place: here})
		_, err = file.Write(text)
	}
	err = errors.Join(err, file.Close())
	if err != nil {
		d.cfg.FS.Remove(tmp)
		return err
	}
	return d.cfg.FS.Rename(tmp, filepath.Join(dir, runningName))
}

// forgetRunning removes the files of MarkRunning. After an I/O error, the kernel may have dropped
// records that were not on the disk yet.
func (d *Dirs) forgetRunning(dirs []partition.DirInfo) {
	for _, info := range dirs {
		d.cfg.FS.Remove(filepath.Join(info.Path, runningName)) // a failed disk may refuse it
	}
}
