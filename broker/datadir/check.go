package datadir

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"weir/internal/sys/syserr"
	"weir/protocol"
	"weir/wal/vfs"
)

// CheckOwner returns the path of a directory's meta.properties, and an error if a broker would
// reject the file. found is false if it does not exist.
func CheckOwner(files vfs.FS, dir string) (path string, found bool, err error) {
	_, found, err = readOwner(files, dir)
	return filepath.Join(dir, ownerName), found, err
}

// MetadataPath returns where a directory has the metadata, if it is metadata.log.dir.
func MetadataPath(dir string) string { return filepath.Join(dir, metadataName) }

// RequireSameUser returns an error if this process runs as root and the data belongs to another
// user. The broker could not change the files that this process creates.
func RequireSameUser(files vfs.FS, dir string) error {
	info, err := files.Stat(filepath.Join(dir, ownerName))
	if err != nil || os.Getuid() != 0 {
		return nil
	}
	if user, ok := syserr.Owner(info); ok && user != 0 {
		return fmt.Errorf("the data in %s is owned by user %d, who could not modify files created by root: "+
			"run the command as that user", dir, user)
	}
	return nil
}

// SameOwner reports whether two directories are known to belong to the same node.
func SameOwner(files vfs.FS, a, b string) bool {
	x, foundX, errX := readOwner(files, a)
	y, foundY, errY := readOwner(files, b)
	return foundX && foundY && errX == nil && errY == nil && x.NodeID == y.NodeID && x.ClusterID == y.ClusterID
}

// SetDirectoryID replaces the directory.id of a locked directory, and returns the previous one.
func SetDirectoryID(files vfs.FS, dir string, id protocol.UUID) (previous protocol.UUID, err error) {
	o, found, err := readOwner(files, dir)
	if err != nil || !found {
		return previous, cmp.Or(err, fmt.Errorf("%s is missing: start and stop the broker, which creates it", ownerName))
	}
	previous, o.DirectoryID = o.DirectoryID, id
	return previous, writeOwner(files, dir, o)
}
