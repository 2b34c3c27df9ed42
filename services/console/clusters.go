package console

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"weir/internal/text/lazyregexp"
)

// Clusters serves the pages of several clusters. The address of each page names its cluster, so
// that an old tab or bookmark never shows another one. Each cluster has connections and limits of
// its own: a cluster that does not answer delays no page of the others.
type Clusters struct{ consoles []*Console }

// clustersPath is how the addresses begin that name a cluster.
const clustersPath = "/clusters/"

// clusterName allows the names that are the same text in an address.
var clusterName = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$`)

// NewClusters returns a console for several clusters. Each Config has the name of its cluster.
// Addresses without a name mean the first cluster.
func NewClusters(all []Config) (*Clusters, error) {
	if len(all) == 0 {
		return nil, errors.New("there are no clusters")
	}
	c := &Clusters{}
	for i := range all {
		s, err := c.add(all[i])
		if err != nil {
			c.Close()
			return nil, err
		}
		s.others = c
		c.consoles = append(c.consoles, s)
	}
	return c, nil
}

func (c *Clusters) add(config Config) (*Console, error) {
	name := config.Cluster
	if !clusterName().MatchString(name) {
		return nil, fmt.Errorf("invalid cluster name %q: use up to 63 letters, digits, dots, hyphens and "+
			"underscores, and start with a letter or a digit", name)
	}
	if c.find(name) != nil {
		return nil, fmt.Errorf("two clusters have the name %s", name)
	}
	if len(c.consoles) > 0 && config.URL != c.consoles[0].config.URL {
		return nil, fmt.Errorf("cluster %s has another console URL than the first cluster: use the same for all", name)
	}
	s, err := New(config)
	if err != nil {
		return nil, fmt.Errorf("cluster %s: %w", name, err)
	}
	return s, nil
}

// find returns the console of a cluster, nil if there is none.
func (c *Clusters) find(name string) *Console {
	for _, s := range c.consoles {
		if s.config.Cluster == name {
			return s
		}
	}
	return nil
}

// Close ends the connections to all clusters.
func (c *Clusters) Close() {
	for _, s := range c.consoles {
		s.Close()
	}
}

// ServeHTTP implements http.Handler.
func (c *Clusters) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	prefix := c.consoles[0].public.Path
	below(prefix, prefix, c.dispatch, w, r)
}

func (c *Clusters) dispatch(w http.ResponseWriter, r *http.Request) {
	rest, isNamed := strings.CutPrefix(r.URL.Path, clustersPath)
	if !isNamed {
		// From here on, the address names the cluster.
		if first := c.consoles[0]; r.Method == http.MethodGet || r.Method == http.MethodHead {
			http.Redirect(w, r, first.root+r.URL.RequestURI(), http.StatusFound)
		} else {
			first.dispatch(w, r)
		}
		return
	}
	name, _, _ := strings.Cut(rest, "/")
	s := c.find(name)
	if s == nil {
		c.showUnknown(w, name)
		return
	}
	below(clustersPath+name, s.root, s.dispatch, w, r)
}

// showUnknown answers a request for a cluster that does not exist. The page lists the others.
func (c *Clusters) showUnknown(w http.ResponseWriter, name string) {
	first := c.consoles[0]
	frame := &Console{config: Config{Log: first.config.Log}, linker: first.linker, others: c}
	setHeaders(w)
	frame.render(w, nil, &page{Template: "clusters", Title: "Clusters", Status: http.StatusNotFound,
		Data: unknownCluster{name, c.linkSection("", "")}})
}

type unknownCluster struct {
	Name     string
	Clusters []clusterLink
}

// clusterLink is a link from the head of a page to another cluster.
type clusterLink struct {
	Name, Link string
	Shown      bool // the page shows this cluster
}

// linkSection returns links to a section of all clusters, nil if the console has only one. shown is
// the name of the cluster that the page shows.
func (c *Clusters) linkSection(section, shown string) (links []clusterLink) {
	if c == nil {
		return nil
	}
	if section == "topics" {
		section = ""
	}
	for _, s := range c.consoles {
		name := s.config.Cluster
		links = append(links, clusterLink{name, clustersPath + name + "/" + section, name == shown})
	}
	return links
}
