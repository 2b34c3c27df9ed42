package weburl

import (
	"cmp"
	"errors"
	"net/url"
	"os"
	"runtime"
	"strings"
)

// FilePath returns the path in an address such as file:///etc/kafka/token.jwt. Kafka does not
// decode escapes such as %20, but other programs do. So both paths are tried.
func FilePath(u *url.URL) (string, error) {
	find := pathIn
	example := "file:///etc/kafka/keys.json"
	if runtime.GOOS == "windows" {
		find = windowsPathIn
		example = "file:///C:/kafka/keys.json"
	}
	path := find(u.Host, u.Path)
	if u.Scheme != "file" || path == "" {
		return "", errors.New("a file URL needs an absolute path, as in " + example)
	}
	// EscapedPath ignores RawPath if that contains an unescaped space.
	if verbatim := find(u.Host, cmp.Or(u.RawPath, u.EscapedPath())); verbatim != path {
		if _, err := os.Stat(verbatim); err == nil { // any error: the standard form applies, and opening it reports the error
			return verbatim, nil
		}
	}
	return path, nil
}

// pathIn returns "" for file:keys.json and file://keys.json, which have no full path.
func pathIn(_, path string) string {
	if !strings.HasPrefix(path, "/") {
		return ""
	}
	return path
}

// windowsPathIn removes the slash before a drive. In file://C:/keys.json, with a slash too few, the
// drive would be the name of a computer.
func windowsPathIn(host, path string) string {
	switch {
	case !strings.HasPrefix(path, "/") || strings.Contains(host, ":"):
		return ""
	case len(path) > 2 && path[2] == ':':
		return path[1:]
	case host != "" && host != "localhost":
		return "//" + host + path
	}
	return path
}
