package container

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"weir/internal/sys/direntry"
)

const (
	ownVolume      = "/data"
	redpandaVolume = "/var/lib/redpanda/data"
	besideRedpanda = redpandaVolume + "/weir"
)

// dataDir returns the data directory. If a volume is mounted at the data directory of another
// image, it returns that directory, and otherwise /data. mounts is the content of
// /proc/self/mountinfo.
func dataDir(mounts string) string {
	for _, row := range images {
		for line := range strings.Lines(mounts) {
			fields := strings.Fields(line)
			if len(fields) > 4 && isVolumeFor(fields[4], row.dataDir) {
				return row.dataDir
			}
		}
	}
	return ownVolume
}

// withKafkas returns the parent of the data directory if the parent contains data of Kafka. The
// image of wurstmeister stores its data in /kafka/kafka-logs-HOSTNAME. With the parent as its data
// directory, the broker finds that data and refuses to start. If dir already has data of Weir,
// withKafkas returns dir.
func withKafkas(dir string, list func(string) ([]fs.DirEntry, error)) string {
	above := path.Dir(dir)
	if own, _ := list(dir); above != "/kafka" || len(own) > 0 {
		return dir
	}
	all, _ := list(above) // without a volume, there is no data
	if slices.ContainsFunc(all, func(e fs.DirEntry) bool {
		return strings.HasPrefix(e.Name(), "kafka-logs-")
	}) {
		return above
	}
	return dir
}

// isVolumeFor reports whether a volume at a mount point is meant for the data in dir. The mount
// point may also be a parent of dir, except / and /tmp.
func isVolumeFor(mount, dir string) bool {
	for ; dir != "/" && dir != "/tmp"; dir = path.Dir(dir) {
		if mount == dir {
			return true
		}
	}
	return false
}

func isData(e fs.DirEntry) bool { return e.Name() == direntry.MetaProperties || direntry.HasOwnData(e) }

// leftBehind returns a warning if a volume at dir has taken the place of data in /data, and otherwise "".
func leftBehind(dir string, list func(string) ([]fs.DirEntry, error)) string {
	if own, _ := list(ownVolume); dir == ownVolume || !slices.ContainsFunc(own, isData) { // unreadable data was not in use
		return ""
	}
	return fmt.Sprintf("the records in %s are not served, because the volume at %s is the data directory now: to use them "+
		"again, remove that volume from the container, or set KAFKA_LOG_DIRS=%[1]s", ownVolume, dir)
}

// withRedpandas returns the data directory if Redpanda's volume is the only one of another image, and
// a warning or "". A directory that cannot be read may have data, so the broker reports its error.
func withRedpandas(list func(string) ([]fs.DirEntry, error), writable func(string) error) (dir, warning string) {
	own, err := list(ownVolume)
	if err != nil && !errors.Is(err, fs.ErrNotExist) || slices.ContainsFunc(own, isData) {
		return ownVolume, fmt.Sprintf("the volume at %s is neither read nor written, because Weir already has data in %s: "+
			"unless that is a named volume, stop the broker and move its contents to %s", redpandaVolume, ownVolume, besideRedpanda)
	}
	files, _ := list(redpandaVolume) // then it is not writable either
	isOwn := func(e fs.DirEntry) bool { return e.Name() == path.Base(besideRedpanda) }
	if err := writable(redpandaVolume); err != nil && !slices.ContainsFunc(files, isOwn) {
		return ownVolume, fmt.Sprintf("the volume at %s is neither read nor written (%v), so the records in %s are lost "+
			"with the container: remove the container, and run it as the volume's owner, which is user 101 if Redpanda "+
			"has created it", redpandaVolume, err, ownVolume)
	}
	if slices.ContainsFunc(files, func(e fs.DirEntry) bool {
		return !isOwn(e) && e.Name() != "lost+found" && !strings.HasPrefix(e.Name(), ".")
	}) {
		warning = fmt.Sprintf("Redpanda's files in %s are not read or changed, so its topics are missing here: to copy them, "+
			"see docs/operate/migration.md. Weir stores its data in %s", redpandaVolume, besideRedpanda)
	}
	return besideRedpanda, warning
}
