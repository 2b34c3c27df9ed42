package console

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestWrittenTopicIsNotPolled(t *testing.T) {
	const rule = "operation=write&resource=topic&permission=allow&principal=bob&pattern=literal&name="
	for path, form := range map[string]string{"/acls": rule + "b&action=delete", "/topics/b/delete": "name=b"} {
		synctest.Test(t, func(t *testing.T) {
			s := startSite(t)
			s.admin.post("/create", "name=b")
			s.admin.post("/acls", rule+"a")
			s.admin.post("/acls", rule+"b")
			bob := s.logIn("bob")
			bob.post("/topics/b/produce", "value=1")
			s.admin.post(path, form)
			bob.post("/topics/a/produce", "value=1") // refreshes all topics of the producer
			ctx, cancel := context.WithTimeout(t.Context(), 1234*time.Millisecond)
			defer cancel()
			requests, _ := s.pages.config.Trace(ctx, clientID)
			n := 0
			for range requests {
				n++
			}
			if n > 0 {
				t.Errorf("after %s, an idle console sent %d requests", path, n)
			}
		})
	}
}
