package testbed

import (
	"path/filepath"
	"strings"
)

// IsDataFile reports whether path is a file below the log directory dir whose I/O errors count. The
// latency probe and the history mark are written in the background and tolerate errors, so they would
// absorb a fault that fires once.
func IsDataFile(dir, path string) bool {
	name, ok := strings.CutPrefix(path, dir+string(filepath.Separator))
	return ok && name != ".weir_probe" && name != ".weir_history"
}
