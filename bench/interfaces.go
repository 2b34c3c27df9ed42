package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// This phase measures the CPU time of what people touch: commands, the console, the HTTP services,
// the proxy and the test packages. interfaces_records.go, interfaces_services.go and
// interfaces_testing.go have its scenes, trial.go runs their probes, and interfaces_page.go formats
// the table.
//
// Invariants:
//  1. A probe checks that its result is complete. One that fails has no figure.
//  2. A scene has a new broker at each size, and its probes take turns on it.
//  3. Only a complete run of bin/weir with publishedOptions is stored.

const (
	interfacesPhase = "interfaces"
	probeRuns       = 3
	// A probe that takes longer runs only once, because noise is a small part of its time.
	slowProbe = 2 * time.Second

	// The names in the results.
	baselineName           = "baseline"
	usualTime, tenfoldTime = "ms", "tenfold ms"
)

// scene is a state of a broker, and the rows that are measured in it.
type scene struct {
	size  int // the usual one, or 0 if there is nothing to grow
	unit  string
	setUp func(*trial)
	rows  []comparison
}

// comparison is a row of the table. A row without a baseline has the zero probe.
type comparison struct{ weir, baseline probe }

// probe does some work, and returns its CPU time in seconds. Its name identifies it within its scene,
// so that rows share the runs of a baseline.
type probe struct {
	name   string
	run    func(*trial) float64
	worker string // that packages/install must build, if any
}

func scenes() []scene { return slices.Concat(recordScenes(), serviceScenes(), testingScenes()) }

// interfaceOptions are the flags of bench/run interfaces.
type interfaceOptions struct {
	binary, rows string
	limit        time.Duration
	shape
}

var publishedOptions = interfaceOptions{binary: "bin/weir", limit: time.Minute, shape: shape{seed: 1, items: orderItems}}

func measureInterfaces(args []string) error {
	o := publishedOptions
	flags := flag.NewFlagSet("bench/run "+interfacesPhase, flag.ExitOnError)
	flags.StringVar(&o.binary, "binary", o.binary, "the `file` of Weir to measure")
	flags.StringVar(&o.rows, "rows", o.rows, "measure only the rows whose names match this regular `expression`")
	flags.DurationVar(&o.limit, "limit", o.limit, "stop a command or request after this time")
	flags.Uint64Var(&o.seed, "seed", o.seed, "the seed of the records")
	flags.IntVar(&o.items, "items", o.items, "a value has 170 B, and between 1 and this many items of 75 B")
	flags.StringVar(&o.codec, "codec", o.codec, "replace the codec of the topics that are read: none, gzip, lz4, snappy or zstd")
	flags.IntVar(&o.batchBytes, "batch-bytes", o.batchBytes, "replace the maximum size of their batches, before compression")
	factor := flags.Float64("scale", 1, "factor for all sizes")
	dir := flags.String("dir", dataFolder, "directory for the brokers' data; needs 2 GiB")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 || o.items < 1 {
		return errors.New("interfaces takes only flags, and -items must be positive: see bench/run interfaces -help")
	}
	s := &suite{scale: scale(*factor)}
	var err error
	if s.dir, err = filepath.Abs(*dir); err != nil {
		return err
	}
	if err := os.MkdirAll(s.dir, 0o755); err != nil {
		return err
	}
	measured, err := s.phase(phase{interfacesPhase, func(s *suite) error { return s.runScenes(scenes(), o) }})
	fmt.Print(formatInterfaces(scenes(), measured))
	o.limit = publishedOptions.limit // it does not change a complete result
	if err != nil || o != publishedOptions || s.scale != 1 {
		return err
	}
	if err := measured.store(resultsFolder); err != nil {
		return err
	}
	return writePage()
}

func (s *suite) interfaces() error {
	if earlierBinary != "" {
		return fmt.Errorf("%w: use bench/run interfaces -binary FILE", errSkipped)
	}
	return s.runScenes(scenes(), publishedOptions)
}

// runScenes measures the selected rows. It continues after a probe has failed.
func (s *suite) runScenes(all []scene, o interfaceOptions) (failed error) {
	selected, workers, err := o.selectRows(all)
	if err != nil {
		return err
	}
	if len(workers) > 0 {
		if out, err := exec.Command("bench/packages/install", workers...).CombinedOutput(); err != nil {
			return fmt.Errorf("cannot build the workers: %w\n%s", err, out)
		}
	}
	if o.binary, err = filepath.Abs(o.binary); err != nil {
		return err
	}
	for _, c := range selected {
		results := map[string]result{}
		for _, p := range c.probes() {
			results[p.name] = result{}
		}
		for _, size := range c.sizes(s.scale) {
			times, err := c.measure(&trial{interfaceOptions: o, dir: s.dir, n: size.n})
			failed = errors.Join(failed, err)
			for name, r := range results {
				r[size.name] = 1000 * times.value(name)
			}
		}
		for _, row := range c.rows {
			s.addResult(row.weir.name, "weir", results[row.weir.name])
			if row.baseline.run != nil {
				s.addResult(row.weir.name, baselineName, results[row.baseline.name])
			}
		}
	}
	return failed
}

// selectRows returns the scenes with the selected rows, and the workers that they need.
func (o interfaceOptions) selectRows(all []scene) (selected []scene, workers []string, err error) {
	pattern, err := regexp.Compile(o.rows)
	if err != nil {
		return nil, nil, fmt.Errorf("-rows: %w", err)
	}
	for _, c := range all {
		c.rows = slices.DeleteFunc(slices.Clone(c.rows), func(row comparison) bool {
			// brokertest has the broker of the source tree, whatever the binary is.
			ignoresBinary := o.binary != publishedOptions.binary && strings.HasPrefix(row.weir.name, brokertestName)
			return ignoresBinary || !pattern.MatchString(row.weir.name)
		})
		for _, p := range c.probes() {
			if p.worker != "" && !slices.Contains(workers, p.worker) {
				workers = append(workers, p.worker)
			}
		}
		if len(c.rows) > 0 {
			selected = append(selected, c)
		}
	}
	if len(selected) == 0 {
		return nil, nil, fmt.Errorf("-rows: %q matches no row of the table in %s", o.rows, pageFile)
	}
	return selected, workers, nil
}

// sceneSize is a size, and the name of its figure in a result.
type sceneSize struct {
	name string
	n    int
}

func (c scene) sizes(x scale) []sceneSize {
	if c.size == 0 {
		return []sceneSize{{usualTime, 0}}
	}
	return []sceneSize{{usualTime, x.count(c.size)}, {tenfoldTime, 10 * x.count(c.size)}}
}

// probes returns each probe of the scene once.
func (c scene) probes() (all []probe) {
	for _, row := range c.rows {
		for _, p := range []probe{row.baseline, row.weir} {
			if p.run != nil && !slices.ContainsFunc(all, func(q probe) bool { return q.name == p.name }) {
				all = append(all, p)
			}
		}
	}
	return all
}

// measure returns the lowest CPU time of each probe, by its name. The time is infinite if the probe
// exceeded the time limit, and missing if any of its runs failed.
func (c scene) measure(t *trial) (times result, failed error) {
	times = result{}
	err := t.try(maxWait, func() {
		t.dir = t.tempDir()
		c.setUp(t)
		probes := c.probes()
		for range probeRuns {
			probes = slices.DeleteFunc(probes, func(p probe) (isDone bool) {
				var used float64
				began := time.Now()
				if err := t.try(t.limit, func() { used = p.run(t) }); err != nil {
					failed = errors.Join(failed, fmt.Errorf("%s, size %d: %w", p.name, t.n, err))
					delete(times, p.name)
					if errors.Is(err, errTimeLimit) {
						times[p.name] = math.Inf(1)
					}
					return true
				}
				times[p.name] = min(used, cmp.Or(times[p.name], used))
				return time.Since(began) > slowProbe
			})
		}
	})
	if err != nil {
		err = fmt.Errorf("cannot set up for %s, size %d: %w", c.rows[0].weir.name, t.n, err)
	}
	return times, errors.Join(err, failed)
}
