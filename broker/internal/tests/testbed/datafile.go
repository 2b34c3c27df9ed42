package testbed

import (
	"path/filepath"
	"strings"
)

// IsDataFile reports whether path is a file below the log directory dir whose I/O errors count. The
// history mark is written in the background and tolerates errors, so it would absorb a fault that fires
// once.
func IsDataFile(dir, path string) bool {
	name, ok := strings.CutPrefix(path, dir+string(filepath.Separator))
	return ok && name != ".weir_history"
}
