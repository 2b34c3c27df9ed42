package main

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/ephemeral"
	"weir/cmd/weir/internal/services"
	"weir/config"
)

// ephemeralFlag names --ephemeral as the source of settings.
const ephemeralFlag = ephemeral.Flag

// secureFlag names --secure in the same way.
const secureFlag = "--secure"

// ephemeralBroker is what --ephemeral changes: a program in any language starts such a broker for
// its tests. docs/reference/ephemeral.md is the promise to these programs.
type ephemeralBroker struct {
	on        bool
	nodes     int    // the number of brokers
	secure    string // the value of --secure
	secured   ephemeral.Secured
	sources   []config.Source      // of the settings
	closed    <-chan struct{}      // closed at the end of standard input; nil if it cannot tell
	directory *ephemeral.Directory // nil if nothing needs one
}

func (e *ephemeralBroker) addFlag(c *cobra.Command) {
	c.Flags().BoolVar(&e.on, "ephemeral", false, "for tests in any language: use free ports and a temporary "+
		"directory, print the addresses as JSON, and stop when standard input is closed")
	c.Flags().StringVar(&e.secure, "secure", "", "with --ephemeral: make clients use `sasl`, tls or both, and print "+
		"their configuration")
	e.nodes = 1
}

// watch begins to wait for the end of standard input, which tells that the test has ended or died.
func (e *ephemeralBroker) watch() {
	if !e.on {
		return
	}
	// After the death of the test, nobody reads standard error. Without this, the next line of the
	// log would end the process before it has removed its directory.
	signal.Ignore(syscall.SIGPIPE)
	e.closed = ephemeral.Closed(os.Stdin)
}

// addDefaults puts the settings of an ephemeral broker before those that the user has given. Repeated
// calls use the same directory and credentials.
func (e *ephemeralBroker) addDefaults(given []config.Source) (_ []config.Source, err error) {
	if !e.on && e.secure != "" {
		return nil, errors.New("--secure requires --ephemeral: docs/operate/security.md explains how to secure other brokers")
	}
	if !e.on {
		return given, nil
	}
	defaults := map[string]string{
		"listeners":       "PLAINTEXT://127.0.0.1:0",
		"http.listeners":  "http://127.0.0.1:0",
		registryListeners: "http://127.0.0.1:0",
		"rest.listeners":  "http://127.0.0.1:0",
		"reset.enable":    "true",
		"control.enable":  "true",
		"test.timing":     "quick",
	}
	for _, source := range given {
		if timing, ok := source.Lookup("test.timing"); ok {
			defaults["test.timing"] = timing
		}
	}
	maps.Copy(defaults, config.ForTests(defaults["test.timing"]))
	isGiven := func(key string) bool {
		return slices.ContainsFunc(given, func(s config.Source) bool {
			_, ok := s.Lookup(key)
			return ok
		})
	}
	hasDirs := isGiven("log.dir") || isGiven("log.dirs")
	if e.directory == nil && (!hasDirs || e.secure != "") {
		if e.directory, err = ephemeral.NewDirectory(); err != nil {
			return nil, err
		}
	}
	if !hasDirs {
		defaults["log.dirs"] = e.directory.Data()
	}
	e.sources = []config.Source{config.FromMap(ephemeralFlag, defaults)}
	if e.secure != "" && e.secured.Broker == nil {
		if e.secured, err = e.directory.Secure(e.secure, isGiven("authorizer.class.name")); err != nil {
			return nil, err
		}
	}
	if e.secure != "" {
		e.sources = append(e.sources, config.FromMap(secureFlag, e.secured.Broker))
	}
	e.sources = append(e.sources, given...)
	if isGiven("zookeeper.connect") { // a test's broker must not join the cluster of its environment
		e.sources = append(e.sources, config.FromMap(ephemeralFlag, map[string]string{"zookeeper.connect": ""}))
	}
	return e.sources, nil
}

// rejectUnknown fails for a config of --set that does not exist, because the test would run without it. Files,
// variables and --override are Kafka's ways to give a config, and stay as tolerant as Kafka.
func (e *ephemeralBroker) rejectUnknown(sets []string, s *config.Static, warnings []config.Warning) error {
	if !e.on {
		return nil
	}
	for _, w := range slices.Concat(warnings, services.UnknownToRegistry(s)) {
		isFromSet := slices.ContainsFunc(sets, func(set string) bool {
			name, _, _ := strings.Cut(set, "=")
			return strings.TrimSpace(name) == w.Key
		})
		if w.IsUnknown && isFromSet {
			return errors.New(w.Text)
		}
	}
	return nil
}

// markNew marks the directories that a reset may empty, before the broker writes to them.
func (e *ephemeralBroker) markNew(s *config.Static, log *slog.Logger) {
	if !e.on {
		return
	}
	if err := ephemeral.MarkNew(s); err != nil {
		log.Warn("cannot mark a directory as created for tests", "error", err.Error())
	}
	if err := ephemeral.CheckReset(s); err != nil && s.Bool("reset.enable") {
		log.Warn("resets will be rejected", "reason", err.Error())
	}
}

// clean begins to remove the directories of killed brokers. The function that it returns removes
// the directory of this broker, which must have stopped.
func (e *ephemeralBroker) clean(log *slog.Logger) func() {
	if !e.on {
		return func() {}
	}
	cleaned := make(chan struct{})
	go func() {
		defer close(cleaned)
		ephemeral.RemoveAbandoned()
	}()
	return func() {
		if e.directory != nil {
			if err := e.directory.Remove(); err != nil {
				log.Warn("cannot remove the temporary directory", "error", err.Error())
			}
		}
		<-cleaned
	}
}

// addresses is the line of JSON on standard output. An address is null if the settings turn its
// server off.
type addresses struct {
	Bootstrap *string `json:"bootstrap_servers"`
	Registry  *string `json:"schema_registry_url"`
	REST      *string `json:"rest_url"`
	Console   *string `json:"console_url"`
	Reset     *string `json:"reset_url"`
	Control   *string `json:"control_url"`
	ephemeral.Secured
}

// addressesOf returns the addresses of brokers that have started, with their services.
func (e *ephemeralBroker) addressesOf(s *config.Static, n *nodes, urls services.URLs) addresses {
	a := addresses{
		Registry: firstURL(urls.Registry), REST: firstURL(urls.REST), Console: firstURL(urls.Console),
		Control: firstURL(urls.Control), Secured: e.secured,
	}
	var bootstrap []string
	for _, b := range n.brokers() {
		if all := b.ClientListeners(); len(all) > 0 {
			port := strconv.Itoa(int(all[0].AdvertisedPort))
			bootstrap = append(bootstrap, net.JoinHostPort(all[0].AdvertisedHost, port))
		}
	}
	if len(bootstrap) > 0 {
		a.Bootstrap = new(strings.Join(bootstrap, ","))
	}
	if a.Console != nil && s.Bool("reset.enable") {
		a.Reset = new(*a.Console + "/reset")
	}
	return a
}

// firstURL returns nil if there is no URL.
func firstURL(all []string) *string {
	if len(all) == 0 {
		return nil
	}
	return &all[0]
}

// announce writes the addresses to standard output, for the test, and the ready line to the log.
func (e *ephemeralBroker) announce(out io.Writer, a addresses, ready string, log *slog.Logger) {
	log.Info("ready: " + ready)
	if e.closed == nil {
		log.Info("standard input is neither a pipe nor a socket, so the broker runs until a signal stops it")
	}
	if err := json.NewEncoder(out).Encode(a); err != nil {
		log.Warn("cannot write the addresses to standard output", "error", err.Error())
	}
}
