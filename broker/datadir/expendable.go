package datadir

import (
	"slices"

	"weir/controller"
	"weir/protocol"
)

func (d *Dirs) expendablePaths() []string { return d.cfg.Settings.List("internal.expendable.dirs") }

// Describe returns the directories for the metadata. One whose id cannot be read counts as missing there.
func (d *Dirs) Describe() (all []controller.NodeDir) {
	for _, x := range d.all {
		if x.id != (protocol.UUID{}) {
			all = append(all, controller.NodeDir{ID: x.id.String(), Path: x.path, Unused: x.isNew,
				Expendable: slices.Contains(d.expendablePaths(), x.top)})
		}
	}
	return all
}

// IsMounted reports whether a directory that the node does not use may still be at its old path, or at the top of an
// anonymous volume. Compose gives a recreated container the anonymous volumes of the old one.
func (d *Dirs) IsMounted(missing controller.NodeDir) bool {
	return slices.ContainsFunc(append(slices.Clip(d.expendablePaths()), missing.Path), func(path string) bool {
		o, ok, err := readOwner(d.cfg.FS, path)
		if path == "" || err != nil {
			return path != "" && path == missing.Path // unreadable is not gone
		}
		_, isNoID := protocol.ParseUUID(missing.ID) // the directory of a node that has recorded nothing
		return ok && (o.DirectoryID.String() == missing.ID || isNoID != nil && d.find(path) == nil)
	})
}
