package datadir

import (
	"io/fs"
	"slices"
	"strings"

	"weir/broker/replica"
)

// isOfCluster reports whether an entry of a data directory belongs to its cluster. The others, such as a user's
// certificates and the records of kafka-storage, stay.
func isOfCluster(e fs.DirEntry) bool {
	name := e.Name()
	return replica.IsLog(name) || e.IsDir() && (strings.HasSuffix(name, "-stray") || strings.HasSuffix(name, "-cut")) ||
		slices.Contains([]string{metadataName, ownerName, markName, runningName, CleanStopName, resetName,
			"wal-checkpoint", "scrub-checkpoint"}, name)
}
