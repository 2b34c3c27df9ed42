package main

import (
	"errors"
	"sync"
	"time"

	"github.com/xdg-go/scram"
)

// withSecuredBrokers is like withBrokers, for brokers whose clients connect with a security
// protocol.
func (s *suite) withSecuredBrokers(protocol string, work func([]*broker) error) error {
	var brokers []*broker
	for _, name := range s.names {
		b, err := s.startSecured(name, protocol)
		if err != nil {
			return err
		}
		defer s.discard(b)
		brokers = append(brokers, b)
	}
	return work(brokers)
}

// encrypted measures producing and consuming at full speed over TLS.
func (s *suite) encrypted() error {
	return s.withSecuredBrokers("SSL", func(brokers []*broker) error {
		return takeLoadTurns(s, brokers, "encrypted", "TLS, ", s.bytes(gib))
	})
}

// logins measures how long 1,000 clients need that connect and log in at the same time.
func (s *suite) logins() error {
	who, err := scram.SHA256.NewClient(user, password, "")
	if err != nil {
		return err
	}
	return s.withSecuredBrokers("SASL_PLAINTEXT", func(brokers []*broker) error {
		return s.takeTurns(brokers, "1,000 clients log in", func(b *broker, _ int) (result, error) {
			before, err := b.cpu()
			if err != nil {
				return nil, err
			}
			wires := make([]*wire, s.count(1000))
			failures := make([]error, s.count(1000))
			begin := time.Now()
			var all sync.WaitGroup
			for i := range wires {
				all.Go(func() { wires[i], failures[i] = b.secured.connect(who) })
			}
			all.Wait()
			took := milliseconds(time.Since(begin))
			after, err := b.cpu()
			for _, w := range wires {
				if w != nil {
					w.close()
				}
			}
			return result{"all logged in ms": took,
					"CPU us/login": after.sub(before).total() / float64(len(wires)) * 1e6},
				errors.Join(append(failures, err)...)
		})
	})
}

// refusals measures a client that produces while another one fails to log in 1,000 times a second.
func (s *suite) refusals() error {
	return s.repeatForEach(max(1, s.runs/2), func(name string) error {
		b, err := s.startSecured(name, "SASL_PLAINTEXT")
		if err != nil {
			return err
		}
		defer s.discard(b)
		if err := createTopic(b, "steady", 1); err != nil {
			return err
		}
		client, err := producer(b, "steady")
		if err != nil {
			return err
		}
		defer client.Close()
		p99 := func() (float64, error) {
			acked, err := sendEvenly(client, s.count(20_000), 1000, 100)
			return quantile(acked, .99), err
		}
		r := result{}
		for range 2 { // the first is a warm-up
			if r["ack p99 ms alone"], err = p99(); err != nil {
				return err
			}
		}
		storm, err := startFailedLogins(b.secured)
		if err != nil {
			return err
		}
		for _, at := range []string{"at first", "later", "at the end"} { // a minute in all
			ms, err := p99()
			if err != nil {
				return err
			}
			r["ack p99 ms"] = max(r["ack p99 ms"], ms)
			if r["RSS "+at+" MiB"], err = b.rss(); err != nil {
				return err
			}
		}
		if r["failed logins/s"], err = storm.end(); err != nil {
			return err
		}
		s.addResult("1,000 failed logins a second", name, r)
		return nil
	})
}
