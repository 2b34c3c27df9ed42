package nodehealth

import "slices"

// Disks are the directories of a node: its log directories and that of its metadata.
type Disks []*Disk

// Of returns the Disk of a directory, or nil.
func (all Disks) Of(path string) *Disk {
	if i := slices.IndexFunc(all, func(d *Disk) bool { return d.cfg.Path == path }); i >= 0 {
		return all[i]
	}
	return nil
}

// Problems returns the directories that are hung or full.
func (all Disks) Problems() (dirs []Dir) {
	for _, d := range all {
		if state := d.State(); state != "" {
			dirs = append(dirs, Dir{d.cfg.Path, state})
		}
	}
	return dirs
}

// Sick reports whether a disk is hung or full.
func (all Disks) Sick() bool { return len(all.Problems()) > 0 }

// Hung reports whether a disk is hung.
func (all Disks) Hung() bool {
	return slices.ContainsFunc(all, func(d *Disk) bool { return d.State() == Hung })
}

// Slow reports whether a disk is slow right now. A hung disk that is not slow is recovering.
func (all Disks) Slow() bool { return slices.ContainsFunc(all, (*Disk).Slow) }

// Prompt reports whether no disk is slow or hung.
func (all Disks) Prompt() bool { return !all.Hung() && !all.Slow() }
