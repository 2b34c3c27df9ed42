package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// scrubRate is the default of log.scrub.bytes.per.second.
const scrubRate = 8 * mib

var (
	repairFigure = figure{work: "repair 1 GiB (Kafka has no repair)", name: "s", quantile: 0.5, weirOnly: true}
	scrubFigure  = figure{work: "background scrub", name: "CPU ms/s", divisor: "CPU ms/s of a busy broker",
		quantile: 0.5, ratio: 0.03, weirOnly: true}
)

// repair measures the repair of a replica, and the cost of the scrub. Kafka has neither.
func (s *suite) repair() error {
	if earlierBinary != "" || !slices.Contains(s.names, "weir") {
		return fmt.Errorf("%w: only this version of Weir is measured", errSkipped)
	}
	return errors.Join(s.repairReplica(), s.scrubCost())
}

// repairReplica overwrites all sealed segments of one replica, and times weir cluster scrub. So the
// figure includes finding the damage, while the other two brokers verify their replicas.
func (s *suite) repairReplica() error {
	const topic, segment = "repaired", 16 * mib
	c, err := newCluster("weir", s.dir)
	if err != nil {
		return err
	}
	defer s.discard(c)
	if err := c.startAndWait(); err != nil {
		return err
	}
	if err := createTopic(c, topic, 1, fmt.Sprint("segment.bytes=", segment)); err != nil {
		return err
	}
	if _, err := s.produce(c, topic, s.bytes(gib)+segment, 1024); err != nil {
		return err
	}
	for run := range s.count(3) {
		if err := c.awaitAll(); err != nil {
			return err
		}
		damaged, err := zeroSealedSegments(c.nodes[run%clusterSize], topic)
		if err != nil {
			return err
		}
		begin := time.Now()
		out, err := exec.Command("bin/weir", "cluster", "scrub", "--json", "-b", c.nodes[0].addr()).Output()
		took := time.Since(begin)
		var report struct{ Brokers []struct{ Repaired []any } }
		if err = errors.Join(err, json.Unmarshal(out, &report)); err != nil {
			return fmt.Errorf("weir cluster scrub: %w\n%.2000s", err, out)
		}
		if len(report.Brokers) != clusterSize || len(report.Brokers[run%clusterSize].Repaired) == 0 {
			return fmt.Errorf("weir cluster scrub has repaired nothing:\n%.2000s", out)
		}
		s.addResult(repairFigure.work, "weir", result{repairFigure.name: took.Seconds() * gib / float64(damaged)})
	}
	return nil
}

// zeroSealedSegments overwrites all segments of a topic's only partition but the last, and returns
// their size.
func zeroSealedSegments(b *broker, topic string) (size int64, err error) {
	files, _ := filepath.Glob(filepath.Join(b.dataDir(), topic+"-0.*", "wal", "[0-9]*")) // the pattern is valid
	if len(files) < 2 {
		return 0, fmt.Errorf("%s has no sealed segment of %s", b.dataDir(), topic)
	}
	for _, path := range files[:len(files)-1] {
		info, err := os.Stat(path)
		if err != nil {
			return 0, err
		}
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return 0, err
		}
		_, err = f.Write(make([]byte, info.Size()))
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return 0, err
		}
		size += info.Size()
	}
	return size, nil
}

// scrubCost compares the scrub's CPU time at its default rate with that of a broker that a producer
// keeps busy. Runs of a load differ by more than the scrub costs, so the scrub is measured between
// them. That includes the CPU time of the idle broker.
func (s *suite) scrubCost() error {
	const topic = "scrubbed"
	port, err := freePort()
	if err != nil {
		return err
	}
	pages := fmt.Sprint("127.0.0.1:", port)
	b, err := s.startBroker("weir", "log.scrub.interval.ms=1", "http.listeners="+pages)
	if b != nil {
		defer s.discard(b)
	}
	if err == nil {
		err = createTopic(b, topic, 6)
	}
	if err != nil {
		return err
	}
	for range s.count(3) {
		busy, err := s.produce(b, topic, s.bytes(gib), 1024)
		if err != nil {
			return err
		}
		cpuPerByte, err := measureScrub(b, pages, float64(s.bytes(10*scrubRate)))
		if err != nil {
			return err
		}
		s.addResult(scrubFigure.work, "weir", result{
			scrubFigure.name:    1000 * cpuPerByte * scrubRate,
			scrubFigure.divisor: 1000 * busy["CPU s/GiB"] / gib * busy["MB/s"] * 1e6,
		})
	}
	return nil
}

// measureScrub waits until the scrub has read some more bytes, and returns the broker's CPU seconds
// for each.
func measureScrub(b *broker, pages string, bytes float64) (float64, error) {
	before, err := scrubbedBytes(pages)
	m, cpuErr := beginMeasurement(b)
	for err = errors.Join(err, cpuErr); err == nil && time.Since(m.start) < maxWait; {
		time.Sleep(time.Duration(bytes / scrubRate * float64(time.Second))) // a scrape costs CPU time too
		cpu, cpuErr := b.cpu()
		var now float64
		now, err = scrubbedBytes(pages)
		if err = errors.Join(err, cpuErr); err == nil && now-before >= bytes/2 {
			return cpu.sub(m.cpu).total() / (now - before), nil
		}
	}
	return 0, errors.Join(errors.New("cannot measure the scrub"), err)
}

func scrubbedBytes(pages string) (float64, error) {
	r, err := http.Get("http://" + pages + "/metrics")
	if err != nil {
		return 0, err
	}
	defer r.Body.Close()
	for lines := bufio.NewScanner(r.Body); lines.Scan(); {
		if value, ok := strings.CutPrefix(lines.Text(), "weir_scrubbed_bytes_total "); ok {
			return strconv.ParseFloat(value, 64)
		}
	}
	return 0, errors.New("the broker has no metric weir_scrubbed_bytes_total")
}
