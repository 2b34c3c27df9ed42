package object

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
)

// Name is the name of an object with records. It contains all that a broker has to know of an
// object before it reads the object, so that a list of the bucket is enough.
type Name struct {
	Start, End int64 // the offset of the first record, and the offset after the last one
	Epoch      int32 // the leader epoch of the last batch
	// Leader is the epoch of the leader that has uploaded the object. It can be higher than Epoch,
	// because a new leader uploads the records of earlier leaders, too.
	Leader   int32
	NewestMs int64 // the largest timestamp, for retention; at least 0
}

// digits is the length of the first number, so that names are sorted by offset.
const digits = 20

// String returns the name without the folder of the partition.
func (n Name) String() string {
	return fmt.Sprintf("%020d-%d-%d-%d-%d", n.Start, n.End, n.Epoch, n.Leader, n.NewestMs)
}

// ParseName parses a name that String has returned. ok is false for all other names.
func ParseName(text string) (n Name, ok bool) {
	parts := strings.Split(text, "-")
	if len(parts) != 5 || len(parts[0]) != digits {
		return n, false
	}
	var numbers [5]int64
	for i, p := range parts {
		var err error
		if numbers[i], err = strconv.ParseInt(p, 10, 64); err != nil {
			return n, false
		}
	}
	n = Name{
		Start:    numbers[0],
		End:      numbers[1],
		Epoch:    int32(numbers[2]),
		Leader:   int32(numbers[3]),
		NewestMs: numbers[4],
	}
	return n, n.End > n.Start && n.String() == text
}

// StartName returns a name that sorts like an object whose first record has the offset.
func StartName(offset int64) string { return fmt.Sprintf("%020d", offset) }

// cutPrefix begins the name of an empty object that says where the partition starts. It sorts after
// all objects with records.
const cutPrefix = "start-"

// CutName returns the name of an object that says that records below offset are deleted.
func CutName(offset int64) string { return fmt.Sprintf(cutPrefix+"%020d", offset) }

// ParseCut parses a name that CutName has returned. ok is false for all other names.
func ParseCut(text string) (offset int64, ok bool) {
	rest, ok := strings.CutPrefix(text, cutPrefix)
	if !ok {
		return 0, false
	}
	offset, err := strconv.ParseInt(rest, 10, 64)
	return offset, err == nil && CutName(offset) == text
}

// Object is an object with records in the list of a bucket.
type Object struct {
	Name
	Size int64 // in bytes
	// Folder is the offset that names the folder of the object: that of the first object in it.
	Folder int64
	// Generation is 0 for an object of this cluster. It is 1 for an object of the lost cluster that
	// this one continues, 2 for the cluster that was lost before, and so on.
	Generation int
}

// FolderSize is how many objects a folder has at most. Stores that keep objects as files read a
// whole folder for each page of a list.
const FolderSize = 1000

// Path returns the key of the object without that of the partition.
func (o Object) Path() string { return StartName(o.Folder) + "/" + o.Name.String() }

// ParsePath parses a path that Path has returned. ok is false for all other paths.
func ParsePath(path string) (o Object, ok bool) {
	folder, name, ok := strings.Cut(path, "/")
	if !ok {
		return o, false
	}
	o.Folder, _ = strconv.ParseInt(folder, 10, 64)
	o.Name, ok = ParseName(name)
	return o, ok && o.Path() == path
}

// compareStarts sorts objects by offset.
func compareStarts(a, b Object) int {
	return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.End, b.End), compareRanks(a, b))
}

// compareRanks sorts the object that counts more after the other. The order is the same for every
// broker: see Select.
func compareRanks(a, b Object) int {
	return cmp.Or(cmp.Compare(a.Leader, b.Leader), cmp.Compare(a.End-a.Start, b.End-b.Start),
		cmp.Compare(a.Start, b.Start), cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.NewestMs, b.NewestMs))
}
