package vfs

import (
	"path/filepath"
	"slices"
	"strings"
)

// verbatim is the prefix of a path that Windows takes as it is written.
const verbatim = `\\?\`

// devices are the names that Windows reserves. Windows 10 ignores what follows a dot, so it would
// take the log of the topic aux.events for the device AUX.
var devices = strings.Fields("CON PRN AUX NUL COM1 COM2 COM3 COM4 COM5 COM6 COM7 COM8 COM9 " +
	"LPT1 LPT2 LPT3 LPT4 LPT5 LPT6 LPT7 LPT8 LPT9")

// systemPath returns a path under which Windows finds the file name, and not a device.
func systemPath(name string) string {
	if !hasDeviceName(name) || strings.HasPrefix(name, verbatim) {
		return name
	}
	// Windows looks for a device only in the last part of a path.
	inside, err := filepath.Abs(filepath.Join(name, "x"))
	if err != nil {
		return name // the operation fails, and its error has the name
	}
	path := filepath.Dir(inside)
	if share, ok := strings.CutPrefix(path, `\\`); ok {
		return verbatim + `UNC\` + share
	}
	return verbatim + path
}

// hasDeviceName reports whether a part of a path is the name of a device with an extension.
func hasDeviceName(path string) bool {
	for part := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '/' || r == '\\' }) {
		stem, _, hasExtension := strings.Cut(part, ".")
		if hasExtension && slices.Contains(devices, strings.ToUpper(stem)) {
			return true
		}
	}
	return false
}
