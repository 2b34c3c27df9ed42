package file

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"weir/proxy"
	"weir/security"
	"weir/security/oauth"
)

// maxBytes bounds the size of a file.
const maxBytes = 4 << 20

// File is a decoded configuration.
type File struct {
	Clusters []proxy.Cluster
	Status   string // address of the HTTP endpoints for monitoring; empty disables them
	State    string // directory in which the proxy remembers switches; empty if there is none
	// DrainTime is how long the proxy goes on after the signal to stop, see proxy.Drain.
	DrainTime time.Duration

	source   Source
	lines    map[string]int               // of the clusters, by name
	names    []string                     // the configuration file and all files that it names
	states   []string                     // the fileState of each of these files when it was read
	opened   []io.Closer                  // the files that filters write to, and the keys of token issuers
	settings map[string]map[string]string // those of the properties files, by the name of the file
	checking bool
	isEmpty  bool      // source is a client's properties file without configs
	warnings []Problem // see addWarning
	hints    []Problem // what works in another way than its author may expect
	// cautions come from addCaution and from properties files, as the check prints them.
	cautions   []string
	topicRules map[string][]topicRule // by the name of the cluster
	shadows    []upstream             // the clusters that shadow filters write to
	services   []Problem              // the servers besides brokers, which no check contacts
	// The keys of token issuers, by URL: those of this file, and those that were in use before.
	keys, knownKeys map[string]oauth.Keys
	log             *slog.Logger
}

// Close closes the files that filters write to, and ends the updates of the keys of token issuers.
// Exchanges in progress are no longer written.
func (f *File) Close() {
	for _, c := range f.opened {
		c.Close()
	}
}

// Read reads a configuration file. The error lists all mistakes, one per line, with file name and
// line number.
func Read(name string) (*File, error) { return ReadLogged(name, slog.New(slog.DiscardHandler)) }

// ReadLogged is like Read. It logs the mistakes that only Check rejects, and later problems with
// what the file names, such as the keys of a token issuer.
func ReadLogged(name string, log *slog.Logger) (*File, error) {
	return Source{Name: name}.Read(log)
}

// ReadAgain reads the same file again. If a token issuer is down, its keys stay in use.
func (f *File) ReadAgain() (*File, error) {
	next, err := readConfig(f.source, &File{log: f.log, knownKeys: f.keys})
	if err == nil && next.isEmpty && !f.isEmpty { // with --upstream, it would mean plaintext without SASL
		return nil, fmt.Errorf("%s is empty: restore its configs, or restart the proxy", f.source.Name)
	}
	return next, err
}

// readConfig reads a configuration file into f.
func readConfig(from Source, f *File) (*File, error) {
	name := from.Name
	f.source = from
	if from.Cluster != nil {
		if err := f.readClientCluster(); err != nil {
			return nil, err
		}
		f.logWarnings(name)
		return f, nil
	}
	text, err := f.readFile(name)
	if err != nil {
		return nil, err
	}
	problems := f.parse(text)
	if len(problems) == 0 {
		f.logWarnings(name)
		return f, nil
	}
	f.Close()
	if f.checking {
		problems = append(problems, f.warnings...)
	}
	return nil, joinProblems(name, problems)
}

// joinProblems returns an error with a line for each problem of a file, or nil if there is none.
func joinProblems(name string, problems []Problem) error {
	slices.SortStableFunc(problems, func(a, b Problem) int { return a.Line - b.Line })
	var errs []error
	for _, p := range problems {
		errs = append(errs, errors.New(p.in(name)))
	}
	return errors.Join(errs...)
}

// parse decodes and validates the text of a file.
func (f *File) parse(text []byte) []Problem {
	f.keys = map[string]oauth.Keys{}
	f.settings = map[string]map[string]string{}
	var d decoder
	root, problem := onlyDocument(text)
	if problem != nil {
		return []Problem{*problem}
	}
	var doc document
	d.decode(root, reflect.ValueOf(&doc).Elem())
	f.Status = doc.Status
	f.State = doc.State
	f.DrainTime = doc.DrainTime
	if f.DrainTime < 0 {
		d.addProblem(lineOf(root, "drain-time"), "drain-time %s is negative", f.DrainTime)
	}
	if len(doc.Clusters) == 0 && len(d.problems) == 0 {
		d.addProblem(root.Line, "no cluster is configured: add one under the key clusters")
	}
	nodes := clusterNodes(root)
	nameLines := map[string]int{}
	f.lines, f.topicRules = map[string]int{}, map[string][]topicRule{}
	listenLines := map[string]int{}
	for i := range doc.Clusters {
		c := &doc.Clusters[i]
		nameLine := lineOf(nodes[i], "name")
		listenLine := lineOf(nodes[i], "listen")
		if line, used := nameLines[c.Name]; used {
			d.addProblem(nameLine, "cluster name %q is already used on line %d", c.Name, line)
		}
		if line, used := listenLines[c.Listen]; used && !strings.HasSuffix(c.Listen, ":0") {
			d.addProblem(listenLine, "listen address %s is already used on line %d", c.Listen, line)
		}
		nameLines[c.Name] = nameLine
		f.lines[c.Name] = nodes[i].Line
		listenLines[c.Listen] = listenLine
		f.Clusters = append(f.Clusters, f.convertCluster(&d, c, nodes[i]))
		if f.Status != "" {
			f.Clusters[i].Reserved = []string{f.Status}
		}
	}
	f.applySwitches(&d, nodes)
	d.checkTenantPrefixes(f.Clusters, nodes)
	f.warnings = d.warnings
	f.hints = d.hints
	for _, c := range d.cautions {
		f.cautions = append(f.cautions, "warning: "+c.in(f.source.Name))
	}
	return d.problems
}

// checkTenantPrefixes reports pairs of tenants in the same cluster where the prefix of one begins
// with the prefix of the other. The tenant with the shorter prefix would see the other's names.
func (d *decoder) checkTenantPrefixes(clusters []proxy.Cluster, nodes []*yaml.Node) {
	for i, cluster := range clusters {
		for j, earlier := range clusters[:i] {
			a, b := tenantPrefix(cluster), tenantPrefix(earlier)
			overlap := strings.HasPrefix(a, b) || strings.HasPrefix(b, a)
			if a == b || a == "" || b == "" || !overlap {
				continue
			}
			sameUpstream := slices.ContainsFunc(cluster.Upstream, func(addr string) bool {
				return slices.Contains(earlier.Upstream, addr)
			})
			if sameUpstream {
				d.addProblem(lineOf(nodes[i], "filters"),
					"the prefixes %q and %q (line %d) of two tenants in one cluster overlap: "+
						"neither may begin with the other",
					a, b, lineOf(nodes[j], "filters"))
			}
		}
	}
}

// tenantPrefix returns the prefix of all tenant filters of a cluster together, or "".
func tenantPrefix(c proxy.Cluster) (prefix string) {
	for _, f := range c.Filters {
		if tenant, ok := f.(interface{ Prefix() string }); ok {
			prefix += tenant.Prefix()
		}
	}
	return prefix
}

// convertCluster returns the proxy's form of c, which was decoded from n.
func (f *File) convertCluster(d *decoder, c *cluster, n *yaml.Node) proxy.Cluster {
	v := proxy.Cluster{
		Name: c.Name, Upstream: c.Upstream, Listen: c.Listen, BasePort: c.BasePort,
		Advertise: c.Advertise, PassUnknown: c.PassUnknown, ProxyProtocol: c.ProxyProtocol,
		AdvertiseBrokers: c.AdvertiseBrokers, IdleTimeout: c.IdleTimeout, MaxLifetime: c.MaxLifetime,
		DrainTime: f.DrainTime,
	}
	switch c.Mode {
	case "", "ports":
	case "single":
		v.Single = true
	case "sni":
		v.SNI = true
	default:
		d.addProblem(lineOf(n, "mode"), "invalid mode %q: want ports, single or sni", c.Mode)
	}
	v.TLS = f.loadListenerTLS(d, c.TLS, lineOf(n, "tls"))
	v.UpstreamTLS = f.loadUpstreamTLS(d, c.UpstreamTLS, n, c.UpstreamSASL, c.SwitchSASL, c.TokensSASL)
	f.loadPrincipals(d, c, &v, n)
	var users []security.User
	v.SASL, users = f.loadSASL(d, c, n)
	v.Naming = f.describeNaming(c)
	d.clients = findPossibleClients(c, &v, users)
	if c.SASL != nil && c.SASL.LDAP != nil && c.TLS == nil {
		d.addProblem(lineOf(n, "sasl", "ldap"), "ldap: clients send their LDAP passwords in clear text: "+
			"add tls")
	}
	v.UpstreamSASL, v.UpstreamMechanism = f.loadUpstreamSASL(d, c.UpstreamSASL, n)
	v.Via = parseUpstreamProxy(d, c.UpstreamProxy, lineOf(n, "upstream-proxy"))
	v.BrokerAddresses = convertBrokerAddresses(c.BrokerAddresses)
	v.Standby = f.loadStandby(d, c, n)
	v.SwitchMechanism = f.loadOwnSASL(d, c.SwitchSASL, n)
	before := len(d.problems)
	d.groups = f.loadGroups(d, c, n)
	d.ruleUsers, d.topicRules = nil, nil
	v.Filters = d.createFilters(f, c.Filters)
	f.topicRules[c.Name] = d.topicRules
	f.noteServices(n)
	d.addUserHints(c, &v)
	v.Routes = f.convertRoutes(d, c.Routes, n)
	if len(d.problems) > before {
		return v
	}
	if err := v.Check(); err != nil {
		key := ""
		var invalid *proxy.InvalidCluster
		if errors.As(err, &invalid) {
			key = invalid.Key
			if invalid.Route > 0 {
				n = routeNodes(n)[invalid.Route-1]
			}
		}
		d.addProblem(lineOf(n, key), "%v", err)
	}
	return v
}

// loadUpstreamSASL returns what the proxy logs in to the brokers with. c was decoded from the key
// upstream-sasl of n.
func (f *File) loadUpstreamSASL(
	d *decoder, c *credentials, n *yaml.Node,
) (*security.Credentials, security.Mechanism) {
	if c != nil && c.SettingsFile != "" {
		return nil, f.loadMechanism(d, c, lineOf(n, "upstream-sasl", "settings-file"))
	}
	key := "password"
	if c != nil && c.PasswordFile != "" {
		key = "password-file"
	} else if c != nil && c.PasswordEnv != "" {
		key = "password-env"
	}
	return f.loadCredentials(d, c, lineOf(n, "upstream-sasl", key)), nil
}

func (f *File) loadListenerTLS(d *decoder, c *listenerTLS, line int) *security.TLS {
	if c == nil {
		return nil
	}
	var files security.TLSFiles
	switch c.ClientAuth {
	case "":
	case "required":
		if c.CA == "" {
			d.addProblem(line, "client-auth: required needs ca, a file with the CA of the clients' certificates: "+
				"add ca, or remove client-auth")
		}
	case "requested":
		files.CertificateOptional = true
	default:
		d.addProblem(line, "invalid client-auth %q: want required or requested", c.ClientAuth)
	}
	for _, name := range c.RevocationLists {
		f.noteFile(name)
		files.RevocationLists = append(files.RevocationLists, fullPath(name))
	}
	return f.loadTLS(d, c.certificates, files, line)
}

// loadTLS is openTLS, and reports its error as a problem on a line.
func (f *File) loadTLS(d *decoder, c certificates, files security.TLSFiles, line int) *security.TLS {
	loaded, err := f.openTLS(c, files)
	if err != nil {
		d.addProblem(line, "%v", err)
		return nil
	}
	return loaded
}

// openTLS adds certificates to what files has already, and reads them all.
func (f *File) openTLS(c certificates, files security.TLSFiles) (*security.TLS, error) {
	for _, name := range []string{c.Cert, c.Key, c.CA} {
		if name != "" {
			f.noteFile(name)
		}
	}
	password, err := f.readPassword("key-password", c.KeyPassword, c.KeyPasswordFile, c.KeyPasswordEnv)
	if err != nil {
		return nil, err
	}
	files.Cert = fullPath(c.Cert)
	files.Key = fullPath(c.Key)
	files.CA = fullPath(c.CA)
	files.Password = password
	return security.LoadTLS(files)
}

func convertBrokerAddresses(all []brokerAddress) []proxy.BrokerAddress {
	var converted []proxy.BrokerAddress
	for _, b := range all {
		converted = append(converted, proxy.BrokerAddress(b))
	}
	return converted
}

// parseUpstreamProxy parses the address of a SOCKS5 or HTTP proxy. Its error does not repeat the
// password.
func parseUpstreamProxy(d *decoder, text string, line int) *url.URL {
	if text == "" {
		return nil
	}
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		d.addProblem(line, "upstream-proxy: want socks5://host:port or http://host:port, "+
			"optionally with user:password@ before the host")
		return nil
	}
	return u
}

// readFile reads the configuration file or a file that it names.
func (f *File) readFile(name string) ([]byte, error) {
	f.noteFile(name)
	in, err := os.Open(fullPath(name))
	if err != nil {
		return nil, err
	}
	defer in.Close()
	text, err := io.ReadAll(io.LimitReader(in, maxBytes+1))
	if err == nil && len(text) > maxBytes {
		err = fmt.Errorf("%s is larger than %d bytes", name, maxBytes)
	}
	return text, err
}

// fullPath returns the absolute path of a file. Relative names begin at the working directory,
// which is rarely the one that people expect if a service manager starts the proxy. So errors show
// it.
func fullPath(name string) string {
	if name == "" {
		return ""
	}
	if full, err := filepath.Abs(name); err == nil {
		return full
	}
	return name
}

// noteFile records the state of a file that is about to be read.
func (f *File) noteFile(name string) {
	f.names = append(f.names, name)
	f.states = append(f.states, fileState(name))
}

// ReadState returns the state of all files when they were read. If it differs from CurrentState, a
// file has changed.
func (f *File) ReadState() string { return strings.Join(f.states, "\n") }

// CurrentState returns the current state of the same files.
func (f *File) CurrentState() string {
	var states []string
	for _, name := range f.names {
		states = append(states, fileState(name))
	}
	return strings.Join(states, "\n")
}

// fileState describes the state of a file, to detect changes.
func fileState(name string) string {
	s, err := os.Stat(name)
	if err != nil {
		return name + " gone"
	}
	return fmt.Sprintf("%s %d %s", name, s.Size(), s.ModTime().Format(time.RFC3339Nano))
}
