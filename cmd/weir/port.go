package main

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/container"
	"weir/config"
	"weir/internal/sys/syserr"
	"weir/internal/text/remedy"
)

const registryListeners = "schema.registry.listeners"

// portFlags change the default listeners, which depend on the image, --ephemeral and --secure.
type portFlags struct {
	port         string
	withRegistry bool
}

func (f *portFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.port, "port", "", "serve Kafka clients on this `port` instead of 9092; 0 chooses a free one")
	c.Flags().BoolVar(&f.withRegistry, "with-registry", false,
		"also serve a schema registry, on localhost:8081 unless "+registryListeners+" is set")
}

// configs returns what the flags add to a broker's other configs, in the form of --set.
func (f *portFlags) configs(s *config.Static) (sets []string, err error) {
	if f.withRegistry && len(s.List(registryListeners)) == 0 {
		sets = append(sets, registryListeners+"=http://localhost:8081")
	}
	// With --secure both, passwords need TLS, so the default address would stay closed.
	if f.withRegistry && s.Origin(registryListeners) == ephemeralFlag && s.Origin("ssl.keystore.location") == secureFlag &&
		s.String("security.inter.broker.protocol") == "SASL_SSL" {
		sets = append(sets, registryListeners+"=https://127.0.0.1:0")
	}
	if f.port == "" {
		return sets, nil
	}
	port, err := strconv.ParseUint(f.port, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("--port %s is invalid: use a number from 0 to 65535", f.port)
	}
	if !hasDefaultListeners(s) {
		return nil, fmt.Errorf("--port conflicts with listeners=%s from %s: change the port there",
			s.String("listeners"), s.Origin("listeners"))
	}
	endpoints := []config.Endpoint{{Name: "PLAINTEXT", Host: "localhost"}}
	if s.IsSet("listeners") {
		endpoints, _ = config.ParseEndpoints(s.String("listeners")) // Resolve has checked them
	}
	endpoints[0].Port = int32(port)
	var listeners []string
	for _, e := range endpoints {
		if !container.IsOfNetwork(e) { // the image adds those again
			listeners = append(listeners, e.String())
		}
	}
	return append(sets, "listeners="+strings.Join(listeners, ",")), nil
}

func hasDefaultListeners(s *config.Static) bool {
	origin := s.Origin("listeners")
	return !s.IsSet("listeners") || origin == container.Origin || origin == ephemeralFlag || origin == secureFlag
}

// explain adds to the error for a port in use which flag chooses another one. s may be nil.
func (f *portFlags) explain(err error, s *config.Static) error {
	if s == nil || !syserr.IsAddressInUse(err) {
		return err
	}
	listeners, _ := s.Listeners() // Resolve has checked them
	var flag string
	switch {
	case strings.HasPrefix(err.Error(), registryListeners+":"):
		flag = "--set " + registryListeners + "=http://localhost:PORT"
	case (f.port != "" || hasDefaultListeners(s)) && strings.HasPrefix(err.Error(), "listener "+listeners[0].Name+":"):
		flag = "--port"
	default:
		return err
	}
	return remedy.With(fmt.Errorf("%w: stop the process that uses the port, or choose another with %s", err, flag), remedy.FollowMessage)
}
