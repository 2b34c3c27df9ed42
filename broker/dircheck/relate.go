package dircheck

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"weir/broker/datadir"
	"weir/controller"
	"weir/internal/sys/direntry"
	"weir/protocol"
	"weir/wal/vfs"
)

// Relate completes the reports of a broker's directories with what only the others show: logs that
// were moved between them, and the metadata of damaged partitions.
func Relate(reports []*Report) {
	for _, r := range reports {
		r.Damaged = slices.DeleteFunc(r.Damaged, func(d Range) bool { return r.noteMoved(d.Name, reports) })
		for _, other := range reports {
			for i := 0; other.image != nil && i < len(r.Damaged); i++ {
				r.Damaged[i].readMetadata(other.image)
			}
		}
	}
}

// noteMoved reports whether a missing log is in another directory of the same node. The checkpoint
// keeps the state of a log that was moved by hand, and giving it up would create an empty
// duplicate.
func (r *Report) noteMoved(name string, reports []*Report) bool {
	path := filepath.Join(r.path, name)
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	for _, other := range reports {
		if other.path == "" || !datadir.SameOwner(vfs.ReadOnly, r.path, other.path) {
			continue
		}
		if _, err := os.Stat(filepath.Join(other.path, name)); err == nil {
			r.NotVerified = append(r.NotVerified, Note{path, "was moved to " + other.path})
			return true
		} else if !errors.Is(err, fs.ErrNotExist) {
			r.NotVerified = append(r.NotVerified, Note{path, "may have been moved: " + err.Error()})
			return true
		}
	}
	return false
}

func (d *Range) readMetadata(img *controller.Image) {
	id, err := protocol.ParseUUID(strings.TrimSuffix(d.Name[strings.LastIndexByte(d.Name, '.')+1:], direntry.MergedSuffix))
	if err != nil {
		return
	}
	topic := img.TopicByID(id)
	if p := topic.Partition(d.Partition); p != nil {
		d.Replicas = max(d.Replicas, len(p.Replicas))
		tiered := img.Config(controller.TopicConfig, topic.Name)["remote.storage.enable"]
		d.Tiered = d.Tiered || strings.EqualFold(strings.TrimSpace(tiered), "true")
	}
}
