package config

import (
	"fmt"
	"slices"
	"strings"

	"weir/internal/text/lazyregexp"
)

// drivePath finds a path that begins with a drive, such as C:\kafka\data.
var drivePath = lazyregexp.New(`(?:^|[\s,;"'=:/])([A-Za-z]:\\[^",;]*)`)

// pathSettings are settings whose whole value is a path or a list of paths.
var pathSettings = []string{"log.dirs", "log.dir", "metadata.log.dir", "ssl.keystore.location",
	"ssl.truststore.location"}

// checkBackslashes returns an error for a path in a properties file of Windows that Java would read
// without its backslashes, as C:kafkadata. The error has the line that works.
func checkBackslashes(text string) error {
	number := 0
	for line := range strings.Lines(text) {
		number++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' || line[0] == '!' {
			continue
		}
		end := strings.IndexAny(line, "=: \t")
		if end < 0 {
			continue
		}
		key := line[:end]
		value := strings.TrimLeft(line[end:], "=: \t")
		lost := value
		if !slices.Contains(pathSettings, key) {
			lost = ""
			if found := drivePath().FindStringSubmatch(line); found != nil {
				lost = found[1]
			}
		}
		if !losesBackslash(lost) {
			continue
		}
		works := withSlashes(lost)
		if strings.HasPrefix(value, lost) { // otherwise the line may have a password
			works = key + "=" + withSlashes(value)
		}
		return fmt.Errorf("line %d: the path %s would lose its backslashes, because each begins an escape "+
			"sequence in this file: write %s", number, lost, works)
	}
	return nil
}

// losesBackslash reports whether a text has a backslash that is not doubled. At the end of a line,
// it continues the line after a comma or a space.
func losesBackslash(text string) bool {
	text = strings.TrimSuffix(strings.TrimSuffix(text, `,\`), ` \`)
	return strings.Contains(strings.ReplaceAll(text, `\\`, ""), `\`)
}

// withSlashes returns a path with slashes, which Windows accepts too.
func withSlashes(path string) string {
	host := strings.HasPrefix(path, `\\`) && !strings.HasPrefix(path, `\\\\`) // \\server\share
	path = strings.ReplaceAll(strings.ReplaceAll(path, `\\`, `/`), `\`, `/`)
	if host {
		path = "/" + path
	}
	return path
}
