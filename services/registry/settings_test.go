package registry

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"weir/schema/state"
)

func TestIgnoredConfigFieldsAreLogged(t *testing.T) {
	var log strings.Builder
	handler := New(Config{Store: &memory{state: state.New(nil)}, Log: slog.New(slog.NewTextHandler(&log, nil))})
	put := func(members string) string {
		log.Reset()
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, httptest.NewRequest(http.MethodPut, "/config/a", strings.NewReader("{"+members+"}")))
		if w.Code != http.StatusOK {
			t.Fatal(w.Body)
		}
		return log.String()
	}
	const members = `"Compatibility":"FULL","validateRules":true,"compatibilityLevel":"NONE","aliasForDeks":null`
	if got := put(members); !strings.Contains(got, `fields="[compatibilityLevel validateRules]"`) {
		t.Errorf("the first request logs %q", got)
	}
	if got := put(members); got != "" {
		t.Errorf("the second request logs %q", got)
	}
	var many []string
	for i := range 100 {
		many = append(many, fmt.Sprintf(`"%-1000d":1`, i))
	}
	if got := put(strings.Join(many, ",")); len(got) == 0 || len(got) > 2000 {
		t.Errorf("many long names log %d bytes", len(got))
	}
}
