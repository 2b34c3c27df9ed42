package tier

import (
	"fmt"
	"strings"

	"weir/config"
)

// findFolder returns the folder for the objects if the settings name a storage class that keeps
// them on a disk: that of Kafka's quick start, or that of Aiven's plug-in. Otherwise it returns "".
//
// LocalTieredStorage had no effect in older versions, which required a bucket. A file with both
// still means the bucket, or the broker would lose sight of its objects.
func findFolder(s *config.Static, prefix string, values map[string]string) (string, error) {
	name := ""
	switch {
	case strings.HasSuffix(s.String("remote.log.storage.manager.class.name"), ".LocalTieredStorage") &&
		values["storage.s3.bucket.name"] == "":
		name = "dir"
	case strings.HasSuffix(values["storage.backend.class"], ".FileSystemStorage"):
		name = "storage.root"
	default:
		return "", nil
	}
	if values[name] == "" {
		return "", fmt.Errorf("%s%s: tiered storage needs the path of a directory", prefix, name)
	}
	return values[name], nil
}
