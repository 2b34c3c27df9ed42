package console

import (
	"net/http"
	"slices"
	"strings"
	"sync"
)

// A browser does not tell a page that its download has failed, or why. So the page adds an id to the file's address,
// and polls for the outcome.
const (
	keptDownloads = 100 // more than can run at a time
	maxDownloadID = 32
)

// downloadOutcomes has the latest downloads that pages have started.
type downloadOutcomes struct {
	lock sync.Mutex
	all  []*downloadOutcome // the newest first
}

type downloadOutcome struct {
	user, id string
	Ended    bool
	Failure  string // "" if the file is complete, or the response is a page with the reason
}

// begin records a download if its request has an id. end takes why it has failed, or "".
func (d *downloadOutcomes) begin(user string, r *http.Request) (end func(failure string)) {
	o := &downloadOutcome{user: user, id: r.URL.Query().Get("download")}
	d.lock.Lock()
	defer d.lock.Unlock()
	if o.id != "" && len(o.id) <= maxDownloadID {
		o.id = strings.Clone(o.id) // without the rest of the address
		d.all = slices.Insert(d.all, 0, o)
	}
	for i := len(d.all) - 1; i >= 0 && len(d.all) > keptDownloads; i-- {
		if d.all[i].Ended {
			d.all = slices.Delete(d.all, i, i+1)
		}
	}
	return func(failure string) {
		d.lock.Lock()
		defer d.lock.Unlock()
		o.Ended, o.Failure = true, failure
	}
}

func (d *downloadOutcomes) find(user, id string) (downloadOutcome, bool) {
	d.lock.Lock()
	defer d.lock.Unlock()
	for _, o := range d.all {
		if o.user == user && o.id == id {
			return *o, true
		}
	}
	return downloadOutcome{}, false
}

// reportDownload sends one event with the state of a user's download.
func (s *Console) reportDownload(k *cluster, w http.ResponseWriter, r *http.Request) error {
	o, ok := s.downloads.find(k.caller.User, r.URL.Query().Get("download"))
	if !ok {
		return notFound("The console has no record of it.")
	}
	beginEvents(w, "download").send(o)
	return nil
}
