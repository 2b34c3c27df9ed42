package console

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"strings"

	"weir/internal/text/lazyregexp"
)

// plainPath allows the prefixes that need no escaping in URLs, HTML and cookies.
var plainPath = lazyregexp.New(`^(/[\w~-][\w.~-]*)*$`)

// ParseURL parses Config.URL. The result's path is the prefix, without a slash at the end.
func ParseURL(text string) (*url.URL, error) {
	if text == "" { // every start of a broker comes here
		return &url.URL{}, nil
	}
	u, err := url.Parse(strings.TrimRight(text, "/"))
	if err != nil || !plainPath().MatchString(u.Path) || strings.ContainsAny(text, "?#@%") ||
		u.Scheme+u.Host != "" && (u.Host == "" || u.Scheme != "http" && u.Scheme != "https") {
		return nil, errors.New("the console's URL is invalid: use one such as https://example.com/kafka, or a " +
			"path such as /kafka")
	}
	if u.Path == "" {
		return u, nil
	}
	// Requests arrive with and without the prefix, so no page may begin like it.
	s := &Console{mux: http.NewServeMux()}
	s.addRoutes()
	first := strings.Split(u.Path, "/")[1]
	for _, route := range append(s.routes, clustersPath) {
		if strings.Split(route, "/")[1] == first {
			return nil, fmt.Errorf("the path of the console's URL begins with /%s, as some of its pages do: choose "+
				"another prefix", first)
		}
	}
	return u, nil
}

// below serves a request without a prefix, which a reverse proxy may have removed already. Redirects
// begin with root.
func below(prefix, root string, next http.HandlerFunc, w http.ResponseWriter, r *http.Request) {
	page := r.URL.EscapedPath()
	if !strings.HasPrefix(page+"/", prefix+"/") {
		prefix = ""
	}
	page = page[len(prefix):]
	// A ServeMux would redirect //groups to /groups, outside the root.
	if right := cleanPath(page); right != page {
		if r.URL.RawQuery != "" {
			right += "?" + r.URL.RawQuery
		}
		http.Redirect(w, r, root+right, http.StatusTemporaryRedirect)
		return
	}
	http.StripPrefix(prefix, next).ServeHTTP(w, r)
}

// cleanPath is path.Clean, but leaves a slash at the end, as http.ServeMux does.
func cleanPath(page string) string {
	right := path.Clean("/" + page)
	if right != "/" && strings.HasSuffix(page, "/") {
		right += "/"
	}
	return right
}

func (s *Console) redirect(w http.ResponseWriter, r *http.Request, page string) {
	http.Redirect(w, r, s.root+page, http.StatusSeeOther)
}

// linked has the attributes with addresses of pages.
var linked = []string{"href", "action", "src", "data-further", "data-follow", "data-events"}

// newLinker returns what adds root to the links of a page, and only the prefix to those that name a
// cluster. It looks for quotation marks, which templates escape in all data, so no text of users is
// taken for a link.
func newLinker(prefix, root string) *strings.Replacer {
	var pairs []string
	for _, attribute := range linked {
		begin := " " + attribute + `="`
		pairs = append(pairs, begin+clustersPath, begin+prefix+clustersPath, begin+"/", begin+root+"/")
	}
	return strings.NewReplacer(pairs...)
}
