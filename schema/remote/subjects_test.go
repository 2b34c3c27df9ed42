package remote

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// Apicurio 2.3 can neither list schemas nor compare with several versions.
func TestOlderRegistry(t *testing.T) {
	for level, wantReasons := range map[string]int{"BACKWARD": 0, "BACKWARD_TRANSITIVE": 1} {
		responses := map[string]string{
			"/subjects": `["a"]`, "/subjects/a/versions": `[1,2]`, "/config/a": `{"compatibilityLevel":"` + level + `"}`,
			"/subjects/a/versions/latest":          `{"subject":"a","version":2,"id":7}`,
			"/compatibility/subjects/a/versions/1": `{"is_compatible":false}`,
			"/compatibility/subjects/a/versions/2": `{"is_compatible":true,"messages":["a remark"]}`,
		}
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if responses[r.URL.Path] == "" {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, responses[r.URL.Path])
		}))
		t.Cleanup(server.Close)
		c := New(Config{URLs: []string{server.URL}})
		if all, err := c.ListSubjects(t.Context(), false); err != nil || len(all) != 1 || all[0].ID != 7 {
			t.Errorf("got the subjects %v, %v", all, err)
		}
		if reasons, err := c.Explain(t.Context(), "a", Schema{}); err != nil || len(reasons) != wantReasons {
			t.Errorf("%s: got %q, %v", level, reasons, err)
		}
	}
}
