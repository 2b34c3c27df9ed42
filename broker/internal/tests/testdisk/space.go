package testdisk

import (
	"io/fs"
	"path/filepath"
	"strings"

	"weir/wal/vfs"
)

// capacity is the size that Statfs reports by default, so that the host's free space does not matter.
const capacity = 1 << 40

// size is a small file system, of which other programs use a part.
type size struct{ total, others int64 }

// SetSize makes a direct subdirectory of Dir a file system of total bytes, or undoes that if total is 0.
// Other programs' files fill it up to used bytes now. Only Statfs changes, by which logs reject appends;
// they rely on it only if the size was set before they were opened.
func (d *Disk) SetSize(subdir string, total, used int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sizes[subdir] = size{total, max(0, used-d.bytesIn(subdir))}
}

func (d *Disk) spaceOf(path string) vfs.Space {
	const slash = string(filepath.Separator)
	subdir, _, _ := strings.Cut(strings.TrimPrefix(path, d.tree.path+slash), slash)
	space := vfs.Space{Total: capacity, Usable: capacity / 4 * 3}
	if s := d.sizes[subdir]; s.total > 0 {
		space = vfs.Space{Total: s.total, Usable: max(0, s.total-s.others-d.bytesIn(subdir))}
	}
	if d.full {
		space.Usable = 0
	}
	return space
}

func (d *Disk) bytesIn(subdir string) (n int64) {
	// What does not exist takes no space.
	_ = filepath.Walk(filepath.Join(d.tree.path, subdir), func(_ string, info fs.FileInfo, _ error) error {
		if info != nil && !info.IsDir() {
			n += info.Size()
		}
		return nil
	})
	return n
}
