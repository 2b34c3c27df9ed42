package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const waitingWork = "beside 100 idle consumers in 128 MiB"

var waitingFigures = append(figuresWithin(waitingWork, 128), figure{work: waitingWork, name: "end-to-end p99 ms",
	divisor: "end-to-end p99 ms unlimited", ratio: 1.5, quantile: 0.5, weirOnly: true})

// besideWaiting measures the latency beside idle consumers and an open console, without and with a
// memory limit. The idle consumers have no fetch sessions, like librdkafka's.
func (s *suite) besideWaiting() error {
	idle, busy := backlog{"idle", 300, 1, []byte{0}}, backlog{topic: "busy", partitions: 24}
	groups := numberedNames("group-%d", 30)
	limited := limits{mib: 128}
	order := []limits{limited, {}} // alternates, so that a drift of the machine favors neither
	return s.repeatForEach(s.runs, func(name string) error {
		if name == "kafka" {
			return nil
		}
		port, err := freePort()
		if err != nil {
			return err
		}
		console := "127.0.0.1:" + strconv.Itoa(port)
		b, err := placeBroker(name, s.dir, "http.listeners="+console)
		if err != nil {
			return err
		}
		defer s.discard(b)
		if err := errors.Join(b.start(), awaitReady(b, "", 0)); err != nil {
			return err
		}
		if err := errors.Join(prepareCommits(b, idle.topic, idle.partitions, groups), busy.create(b),
			commitOnce(b, idle.topic, 1, groups)); err != nil {
			return err
		}
		load := func(t *tally) result {
			var isOver atomic.Bool
			var others sync.WaitGroup
			defer others.Wait()
			defer isOver.Store(true)
			t.ok(errors.Join(awaitReady(b, idle.topic, idle.partitions), awaitReady(b, busy.topic, busy.partitions)))
			var started atomic.Int64
			others.Go(func() {
				t.runClients(b, 100, func(c *cheapClient) error {
					time.Sleep(time.Duration(started.Add(1)) * 5 * time.Millisecond) // spreads the polls evenly
					return c.consume(idle, func() bool { return !isOver.Load() })
				})
			})
			others.Go(func() {
				for ; !isOver.Load(); time.Sleep(2 * time.Second) { // the console's refresh interval
					t.ok(errors.Join(loadPage("http://"+console+"/"), loadPage("http://"+console+"/groups")))
				}
			})
			r, err := s.latency(b, busy.topic, 500, 100, s.seconds(15))
			t.ok(err)
			return r
		}
		results := map[limits]result{}
		slices.Reverse(order)
		for _, l := range order {
			if results[l], err = b.runLimited(l, load); err != nil {
				return err
			}
		}
		s.addResult(waitingWork, name, results[limited].with(results[limits{}], " unlimited"))
		return nil
	})
}

func loadPage(url string) error {
	r, err := (&http.Client{Timeout: maxWait}).Get(url)
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.Discard, r.Body); r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", url, r.Status)
	}
	return errors.Join(err, r.Body.Close())
}
