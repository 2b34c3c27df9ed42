package file

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"weir/proxy"
	"weir/security"
	"weir/wal/vfs"
)

// switchedName is the file in the state directory that remembers switches. Without it, a proxy
// would go back to the first upstream when it starts again, and clients would write to a cluster
// that was abandoned.
const switchedName = "switched.yaml"

// detachingName is the file that remembers which standbys are being detached. If the proxy is
// killed meanwhile, it goes on with that when it starts again.
const detachingName = "detaching.yaml"

// Switched has the clusters whose clients were moved to their standby, by name, with the addresses
// of that standby. Addresses stay right if somebody exchanges upstream and standby in the
// configuration.
type Switched map[string][]string

// ReadSwitched reads what a state directory remembers. A missing file means that no cluster was
// switched.
func ReadSwitched(directory string) (Switched, error) {
	return readSwitched(filepath.Join(directory, switchedName))
}

func readSwitched(name string) (Switched, error) {
	s := Switched{}
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	if err := yaml.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return s, nil
}

// Save replaces the file in a state directory. When it returns, the new file is on the disk.
func (s Switched) Save(directory string) error {
	return saveState(directory, switchedName,
		"Written by weir proxy switch: the clusters whose clients use the standby.", s)
}

// SaveDetaching remembers the clusters that are being switched, with the addresses of the standby
// that is being detached.
func (s Switched) SaveDetaching(directory string) error {
	return saveState(directory, detachingName, "Written by weir proxy switch: the standbys that are being detached.", s)
}

// saveState replaces a file in a state directory, and begins it with a comment.
func saveState(directory, name, comment string, value any) error {
	text, err := yaml.Marshal(value)
	if err != nil {
		return err
	}
	text = append([]byte("# "+comment+"\n"), text...)
	return vfs.ReplaceFile(vfs.OS, filepath.Join(directory, name), text, 0o600)
}

// applySwitches gives the clusters that were switched their standby as the upstream.
func (f *File) applySwitches(d *decoder, nodes []*yaml.Node) {
	for i := range f.Clusters {
		switch {
		case f.Clusters[i].Standby == nil:
		case f.State == "":
			d.addProblem(lineOf(nodes[i], "standby"), "standby needs the top-level key state: a directory in "+
				"which the proxy persists a switch")
		case f.Clusters[i].Name == "":
			d.addProblem(lineOf(nodes[i], "standby"), "standby needs the name of the cluster")
		}
	}
	if f.State == "" {
		return
	}
	switched, err := ReadSwitched(f.State)
	if err != nil {
		d.addProblem(0, "state: %v", err)
		return
	}
	for i := range f.Clusters {
		c := &f.Clusters[i]
		inUse := switched[c.Name]
		switch {
		case len(inUse) == 0 || sharesAddress(inUse, c.Upstream):
		case c.Standby != nil && sharesAddress(inUse, c.Standby.Upstream):
			*c = c.Switched()
		default:
			d.addProblem(lineOf(nodes[i], "upstream"), "clients of cluster %q were switched to %s, which is "+
				"no longer configured: add it, or remove the cluster from %s", c.Name, strings.Join(inUse, ","),
				filepath.Join(f.State, switchedName))
		}
	}
}

// HoldDetaching lets the clients of clusters wait whose standby was being detached when the proxy
// was killed. It returns the names of these clusters.
func (f *File) HoldDetaching() (names []string, err error) {
	if f.State == "" {
		return nil, nil
	}
	detaching, err := readSwitched(filepath.Join(f.State, detachingName))
	for i := range f.Clusters {
		c := &f.Clusters[i]
		// A proxy that was killed earlier in the switch starts with the cluster it has had before.
		if c.Standby != nil && sharesAddress(detaching[c.Name], c.Upstream) {
			c.Held = true
			names = append(names, c.Name)
		}
	}
	return names, err
}

func sharesAddress(a, b []string) bool {
	return slices.ContainsFunc(a, func(addr string) bool { return slices.Contains(b, addr) })
}

// loadStandby returns the second upstream of a cluster, which was decoded from n.
func (f *File) loadStandby(d *decoder, c *cluster, n *yaml.Node) *proxy.Standby {
	s := c.Standby
	if s == nil {
		return nil
	}
	_, at := lookup(n, "standby")
	to := &proxy.Standby{
		Upstream:    s.Upstream,
		UpstreamTLS: f.loadUpstreamTLS(d, s.UpstreamTLS, at, s.UpstreamSASL, c.SwitchSASL, c.TokensSASL),
		Via:         parseUpstreamProxy(d, s.UpstreamProxy, lineOf(at, "upstream-proxy")),

		BrokerAddresses: convertBrokerAddresses(s.BrokerAddresses),
	}
	to.UpstreamSASL, to.UpstreamMechanism = f.loadUpstreamSASL(d, s.UpstreamSASL, at)
	return to
}

// loadOwnSASL returns a login of the proxy for connections that serve no client, or nil.
func (f *File) loadOwnSASL(d *decoder, c *credentials, n *yaml.Node) security.Mechanism {
	password, other := f.loadUpstreamSASL(d, c, n)
	if password != nil {
		return password
	}
	return other
}

// ReadStateDirectory returns the state directory that a configuration file names. It reads nothing
// else, so the caller needs no permission for the files with passwords and certificates.
func ReadStateDirectory(name string) (string, error) {
	f := &File{}
	text, err := f.readFile(name)
	if err != nil {
		return "", err
	}
	root, problem := onlyDocument(text)
	if problem != nil {
		return "", fmt.Errorf("%s: %w", name, *problem)
	}
	state := ""
	if _, value := lookup(root, "state"); value != nil {
		var d decoder
		d.decode(value, reflect.ValueOf(&state).Elem())
		if len(d.problems) > 0 {
			return "", fmt.Errorf("%s: %w", name, d.problems[0])
		}
	}
	if state == "" {
		return "", fmt.Errorf("%s has no key state: without this directory, its running proxy cannot be reached", name)
	}
	return state, nil
}
