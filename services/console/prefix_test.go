package console

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"weir/client"
)

func TestPrefix(t *testing.T) {
	c := Config{URL: "https://example.com/x/kafka/", Client: client.Properties{"bootstrap.servers": "127.0.0.1:1"}}
	single := must(New(c))
	defer single.Close()
	c.Cluster = "a"
	several := must(NewClusters([]Config{c}))
	defer several.Close()
	for cluster, pages := range map[string]http.Handler{"": single, "/clusters/a": several} {
		root := "/x/kafka" + cluster
		for _, sent := range []string{root, cluster} { // a proxy may strip the prefix
			w := httptest.NewRecorder()
			pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, sent+"/trace", nil))
			for _, link := range regexp.MustCompile(`="(/[^"]*)`).FindAllStringSubmatch(w.Body.String(), -1) {
				if w.Code != 200 || !strings.HasPrefix(link[1], root+"/") || strings.Count(link[1], "kafka") != 1 {
					t.Errorf("%s/trace: status %d, link %s", sent, w.Code, link[1])
				}
			}
			for path, want := range map[string]string{root: "/", sent + "/a/../groups?b": "/groups?b", sent + "/login": "/"} {
				w := httptest.NewRecorder()
				pages.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
				if got := w.Header().Get("Location"); got != root+want {
					t.Errorf("%s leads to %q", path, got)
				}
			}
		}
	}
	for _, bad := range []string{"kafka", "/topics", "/clusters/x", "/a/../b", `/a"b`, "//host/a", "https://u:p@host", "/a?b", "host:80"} {
		if _, err := ParseURL(bad); err == nil {
			t.Errorf("the URL %s is accepted", bad)
		}
	}
	for _, foreign := range []string{"", "//host", "https://host", "/../other", `/\host`} {
		if got := local(foreign); got != "/" {
			t.Errorf("a login can lead to %s", got)
		}
	}
}
