package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The cost of the proxy is measured in front of each broker, and compared with a plain TCP
// forwarder and with direct connections.

// tenantPrefix is the prefix that the tenant filter adds to the names of its clients' topics.
const tenantPrefix = "bench."

// otherProxy is grepplabs/kafka-proxy, which is also measured if it is in PATH.
const otherProxy = "kafka-proxy"

func otherProxies() []string {
	if _, err := exec.LookPath(otherProxy); err != nil {
		return nil
	}
	return []string{otherProxy}
}

// upstream is a broker with the programs that forward to it, each in a process of its own: always a
// forwarder, and on request proxy (Weir's proxy with a port for each broker), --single (with one
// address for all brokers), tenant (with the tenant filter) and kafka-proxy.
type upstream struct {
	*broker
	second  int // port of the broker's listener for the forwarder
	proxies map[string]*broker
}

// withProxies starts each broker in turn with the given programs in front of it, and calls work.
func (s *suite) withProxies(gates []string, work func(u *upstream) error) error {
	for _, name := range s.names {
		u := &upstream{proxies: map[string]*broker{}}
		err := u.start(name, s.dir, append([]string{"forwarder"}, gates...))
		if err == nil {
			err = work(u)
		}
		s.discard(u)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	return nil
}

func (u *upstream) start(name, dir string, gates []string) (err error) {
	if u.broker, err = placeBroker(name, dir); err != nil {
		return err
	}
	for _, gate := range gates {
		if u.proxies[gate], err = placeBroker(gate, dir); err != nil {
			return err
		}
	}
	// Clients connect to the address that the broker advertises. The forwarder does not change
	// responses, so the broker has a second listener that advertises the forwarder's address.
	if u.second, err = freePort(); err != nil {
		return err
	}
	listeners := fmt.Sprintf("PLAINTEXT://%s,FORWARDED://127.0.0.1:%d", u.addr(), u.second)
	if name == "kafka" {
		listeners += fmt.Sprintf(",CONTROLLER://127.0.0.1:%d", u.control)
	}
	u.settings = append(u.settings, "listeners="+listeners,
		fmt.Sprintf("advertised.listeners=PLAINTEXT://%s,FORWARDED://%s", u.addr(),
			u.proxies["forwarder"].addr()),
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,FORWARDED:PLAINTEXT,CONTROLLER:PLAINTEXT")
	if err := u.format(); err != nil {
		return err
	}
	if err := restart(u.broker); err != nil {
		return err
	}
	for _, g := range u.proxies {
		if g.args, err = u.command(g); err != nil {
			return err
		}
		if err := restart(g); err != nil {
			return fmt.Errorf("%s: %w", g.name, err)
		}
	}
	return nil
}

// restart stops b if it runs, starts it, and waits until it is ready.
func restart(b *broker) error {
	if err := b.stop(true); err != nil {
		return err
	}
	if err := b.start(); err != nil {
		return err
	}
	return awaitReady(b, "", 0)
}

func (u *upstream) remove() error {
	var errs []error
	for _, b := range u.proxies {
		errs = append(errs, b.remove())
	}
	if u.broker != nil {
		errs = append(errs, u.broker.remove())
	}
	return errors.Join(errs...)
}

// command returns the command line of a program in front of the broker.
func (u *upstream) command(g *broker) ([]string, error) {
	program := "bin/weir"
	if u.name == earlierWeir {
		program = earlierBinary
	}
	switch g.name {
	case "forwarder":
		self, err := os.Executable()
		return []string{self, forwardCommand, g.addr(), fmt.Sprintf("127.0.0.1:%d", u.second)}, err
	case "tenant", "encrypt":
		filter := "prefix: " + tenantPrefix
		if g.name == "encrypt" {
			keys := filepath.Join(g.dir, "keys.txt")
			if err := os.WriteFile(keys, []byte("1 "+strings.Repeat("A", 43)+"=\n"), 0o600); err != nil {
				return nil, err
			}
			filter = fmt.Sprintf("topics: [small, large], readers: ['*'], key-file: %q", keys)
		}
		config := filepath.Join(g.dir, "proxy.yaml")
		text := fmt.Sprintf("clusters:\n- upstream: [%q]\n  listen: %s\n  base-port: -1\n  "+
			"filters:\n  - %s: {%s}\n", u.addr(), g.addr(), g.name, filter)
		return []string{program, "proxy", "--config", config}, os.WriteFile(config, []byte(text),
			0o644)
	case otherProxy:
		return []string{otherProxy, "server", "--bootstrap-server-mapping", u.addr() + "," + g.addr(),
			"--default-listener-ip", "127.0.0.1", "--http-disable"}, nil
	}
	args := []string{program, "proxy", "--upstream", u.addr(), "--listen", g.addr(),
		"--base-port", "-1"}
	if g.name == "--single" {
		args = append(args, g.name)
	}
	return args, nil
}

// proxied measures the same load, as fast as possible, through each of the programs.
func (s *suite) proxied() error {
	names := append([]string{"forwarder", "proxy", "tenant", "--single"}, otherProxies()...)
	// The kernel uses most of the processor time, and its share varies between runs, so this phase
	// has two more runs.
	runs := s.runs + 2
	return s.withProxies(names[1:], func(u *upstream) error {
		for run := range runs + 1 {
			produced, consumed := result{}, result{}
			var topics []string
			for _, name := range names {
				g := u.proxies[name]
				topic := fmt.Sprintf("load-%s-%d", name, run)
				p, c, err := s.throughGate(g, topic)
				if err != nil {
					return fmt.Errorf("%s: %w", name, err)
				}
				addPrefixed(produced, name, p)
				addPrefixed(consumed, name, c)
				if name == "tenant" {
					topic = tenantPrefix + topic
				}
				topics = append(topics, topic)
			}
			if err := deleteTopic(u, topics...); err != nil {
				return err
			}
			if run > 0 {
				s.addResult("proxy, produce 1 KiB", u.name, produced)
				s.addResult("proxy, consume 1 KiB", u.name, consumed)
			}
		}
		return nil
	})
}

func (s *suite) throughGate(g *broker, topic string) (produced, consumed result, err error) {
	bytes := s.bytes(gib / 2)
	if err := createTopic(g, topic, 6); err != nil {
		return nil, nil, err
	}
	if err := awaitReady(g, topic, 6); err != nil {
		return nil, nil, err
	}
	if produced, err = s.produce(g, topic, bytes, 1024); err != nil {
		return nil, nil, err
	}
	consumed, err = s.consume(g, topic, bytes, 1024)
	return produced, consumed, err
}

// addPrefixed adds the results of one program to those of all. Figures of the plain proxy have no
// prefix.
func addPrefixed(to result, gate string, r result) {
	for _, name := range []string{"CPU s/GiB", "MB/s"} {
		to[strings.TrimPrefix(gate+" "+name, "proxy ")] = r[name]
	}
}

// proxiedLatency measures latency at a constant, moderate rate.
func (s *suite) proxiedLatency() error {
	const topic, rate, size = "even", 1000, 100
	return s.withProxies(append([]string{"proxy"}, otherProxies()...), func(u *upstream) error {
		if err := createTopic(u, topic, 1); err != nil {
			return err
		}
		if err := awaitReady(u.broker, topic, 1); err != nil {
			return err
		}
		for run := range s.runs + 1 {
			all := result{}
			for _, way := range append([]string{"direct", "proxy", "forwarder"}, otherProxies()...) {
				b := u.proxies[way]
				if way == "direct" {
					b = u.broker
				}
				r, err := s.latency(b, topic, rate, size, s.seconds(5))
				if err != nil {
					return fmt.Errorf("%s: %w", way, err)
				}
				for name, v := range r {
					all[strings.TrimPrefix(way+" "+name, "proxy ")] = v
				}
			}
			if run > 0 {
				s.addResult("proxy, 1,000/s of 100 B", u.name, all)
			}
		}
		return nil
	})
}

// proxiedIdle measures the memory of a proxy with many clients, each of which has sent one request.
func (s *suite) proxiedIdle() error {
	return s.withProxies([]string{"proxy"}, func(u *upstream) error {
		g := u.proxies["proxy"]
		for range s.runs {
			if err := restart(g); err != nil {
				return err
			}
			r, err := idle(g, s.count(1000))
			if err != nil {
				return err
			}
			s.addResult("proxy, 1,000 idle connections", u.name, r)
		}
		return nil
	})
}

func idle(g *broker, clients int) (result, error) {
	for range clients {
		w, err := dial(g)
		if err != nil {
			return nil, err
		}
		defer w.close()
		if _, err := w.call(kmsg.NewPtrMetadataRequest(), 8); err != nil {
			return nil, err
		}
	}
	time.Sleep(settlePause) // no event reports when the memory of the requests is released
	memory, err := g.rss()
	return result{"RSS MiB": memory}, err
}
