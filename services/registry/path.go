package registry

import (
	"net/http"
	"net/url"
	"strings"
)

// cleanPath serves the path of a request without superfluous slashes: a client whose address of the
// registry ends with a slash asks for //subjects. A ServeMux would redirect the client, and few
// clients follow a redirect with a POST.
func cleanPath(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		escaped := r.URL.EscapedPath()
		clean := joinSegments(escaped)
		if clean == escaped {
			next.ServeHTTP(w, r)
			return
		}
		path, err := url.PathUnescape(clean)
		if err != nil {
			writeError(w, httpError(http.StatusBadRequest))
			return
		}
		cleaned := *r
		u := *r.URL
		u.Path = path
		u.RawPath = clean
		cleaned.URL = &u
		next.ServeHTTP(w, &cleaned)
	})
}

// joinSegments returns an escaped path without empty segments. The segments . and .. are names of
// subjects.
func joinSegments(escaped string) string {
	var clean strings.Builder
	for segment := range strings.SplitSeq(escaped, "/") {
		switch segment {
		case "":
			continue
		case ".", "..":
			segment = strings.ReplaceAll(segment, ".", "%2E")
		}
		clean.WriteByte('/')
		clean.WriteString(segment)
	}
	if clean.Len() == 0 {
		return "/"
	}
	return clean.String()
}
