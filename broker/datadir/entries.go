package datadir

import (
	"io/fs"

	"weir/internal/direntry"
)

// isOfCluster reports whether an entry of a data directory belongs to its cluster. The others, such as a user's
// certificates and the records of kafka-storage, stay.
func isOfCluster(e fs.DirEntry) bool { return direntry.KindOf(e).BelongsToCluster() }
