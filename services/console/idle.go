package console

import (
	"html/template"
	"io/fs"
	"sync"
	"time"
)

// idleConsole is how long a console without users keeps what it remembers of the cluster.
const idleConsole = 2 * time.Minute

// freeMemory closes the clients that no response uses. A client remembers all topics that it has seen,
// and a broker can have thousands.
func (s *Console) freeMemory() {
	if inUse := s.pool.CloseUnused(); inUse > 0 {
		return
	}
	s.turns.forgetPages()
	parsed.lock.Lock()
	defer parsed.lock.Unlock()
	parsed.pages = nil
}

// parsed has the templates of the pages while a console is in use.
var parsed struct {
	lock  sync.Mutex
	pages map[string]*template.Template
}

// templates returns each page with the layout. The first page that is shown pays for parsing them,
// and not each start of a broker.
func templates() map[string]*template.Template {
	parsed.lock.Lock()
	defer parsed.lock.Unlock()
	if parsed.pages != nil {
		return parsed.pages
	}
	base := template.Must(template.New("").Funcs(functions).ParseFS(pageFiles, "pages/layout.html", "pages/parts.html"))
	parsed.pages = map[string]*template.Template{}
	names, _ := fs.Glob(pageFiles, "pages/*.html")
	for _, name := range names {
		t := template.Must(template.Must(base.Clone()).ParseFS(pageFiles, name))
		parsed.pages[name[len("pages/"):len(name)-len(".html")]] = t
	}
	return parsed.pages
}
