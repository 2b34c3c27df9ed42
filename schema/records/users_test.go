package records

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/schema/remote"
)

// responding is a registry that responds with one status.
type responding struct{ status int }

func (r *responding) RoundTrip(*http.Request) (*http.Response, error) {
	return &http.Response{StatusCode: r.status, Body: io.NopCloser(strings.NewReader(`{"schema":"\"int\""}`))}, nil
}

func TestCachedSchemaNeedsPermission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		shared, forAda := New(remote.Config{URLs: []string{"http://localhost"}}), &responding{200}
		ada, eve := shared.ForUser(forAda), shared.ForUser(&responding{403})
		reads := func(r *Registry) bool {
			_, err := decodeValue(t.Context(), r, framed(1, "\x02"))
			return err == nil
		}
		if !reads(ada) || reads(eve) || !reads(ada) || shared.schemas.Len() != 1 {
			t.Error("users must share the memory of a schema, but not the permission")
		}
		forAda.status = 403
		time.Sleep(grantTime) // until the registry is asked again
		if reads(ada) {
			t.Error("a revoked user still reads the schema")
		}
	})
}
