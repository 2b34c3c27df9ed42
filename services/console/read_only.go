package console

import (
	"net/http"
	"path"
)

// errReadOnly is the answer to every change, if Config.ReadOnly is set.
var errReadOnly = &failure{http.StatusForbidden, "This console is read-only, because of the broker config " +
	"console.read.only or the --read-only flag of weir console."}

// onlyChanges has the pages that are of no use without their form.
var onlyChanges = map[string]bool{"create": true, "delete": true, "empty": true, "import": true, "move": true,
	"offsets": true, "password": true, "produce": true, "redrive": true, "register": true, "remove": true,
	"unregister": true, "empty-plan": true, "move-plan": true, "question": true, "retention": true}

// changesCluster reports whether a request can change the cluster. Requests with the methods GET
// and HEAD never do, and users must be able to log in and out. A live page posts its position.
func changesCluster(r *http.Request) bool {
	isLive, _ := path.Match("/topics/*/follow", r.URL.EscapedPath()) // the pattern is valid
	return r.Method != http.MethodGet && r.Method != http.MethodHead && !isLive &&
		r.URL.Path != "/login" && r.URL.Path != "/logout"
}

// rejectChange responds to a change in a read-only console.
func (s *Console) rejectChange(w http.ResponseWriter, r *http.Request) {
	k, release, err := s.enter(r)
	if err != nil {
		s.render(w, nil, failed(errReadOnly))
		return
	}
	defer release()
	s.render(w, k, failed(k.deny(r.Method, "Page:"+r.URL.Path, errReadOnly.text)))
}
