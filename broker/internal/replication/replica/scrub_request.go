package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"weir/broker/internal/replication/partition"
	"weir/internal/report/scrub"
	"weir/protocol"
	"weir/wal"
)

// maxScrubEntries limits each list of a report.
const maxScrubEntries = 1000

// Scrub returns the state of the last requested scrub, which has the ID 0 if there was none. With
// start, it first starts one unless one is running. That scrub has no rate limit, and tries to
// repair each log that it has verified.
func (m *Manager) Scrub(start bool) scrub.Report {
	s, x := &m.scrubs, &m.repairs
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := &s.requested; start && (last.ID == 0 || last.Done) {
		x.mu.Lock()
		if x.started && x.ctx.Err() == nil {
			*last = scrub.Report{ID: max(last.ID+1, m.nowMs())}
			x.goBusy(s.runRequested)
		}
		x.mu.Unlock()
	}
	return s.requested // its lists are only appended to
}

// update changes the report of a running scrub.
func (s *scrubs) update(change func(*scrub.Report)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requested.ID != 0 && !s.requested.Done {
		change(&s.requested)
	}
}

func appendLimited[T any](report *scrub.Report, list []T, entry T) []T {
	if len(list) >= maxScrubEntries {
		report.Omitted++
		return list
	}
	return append(list, entry)
}

func (s *scrubs) noteRepair(id partition.ID, d wal.Damage, sources []string) {
	entry := s.describe(id, d)
	entry.Source = strings.Join(sources, ", ")
	s.update(func(report *scrub.Report) { report.Repaired = appendLimited(report, report.Repaired, entry) })
}

func (s *scrubs) describe(id partition.ID, d wal.Damage) scrub.Range {
	entry := scrub.Range{Partition: id.Partition, From: d.From, To: d.To, File: d.File, Reason: d.Reason}
	if t := s.m.image.Load().TopicByID(id.Topic); t != nil {
		entry.Topic = t.Name
	}
	return entry
}

func (s *scrubs) addError(what string, err error) {
	s.update(func(report *scrub.Report) {
		report.Errors = appendLimited(report, report.Errors, fmt.Sprintf("%s: %v", what, err))
	})
}

func (s *scrubs) runRequested() {
	var damaged []partition.ID
	for _, d := range s.m.dirs {
		var found []partition.ID
		var err error
		if !d.scheduler.run(func(ctx context.Context) { found, err = s.verifyRequested(ctx, d) }) {
			s.addError(d.Path, errDirUnusable)
			continue
		}
		if damaged = append(damaged, found...); err != nil {
			s.addError(d.Path, err)
		}
	}
	slices.SortFunc(damaged, compareIDs)
	for _, id := range slices.Compact(damaged) { // a log may have moved to another directory
		s.repairOrReport(id)
	}
	s.verifyMetadata()
	s.update(func(report *scrub.Report) { report.Done = true })
}

func (s *scrubs) verifyMetadata() {
	if s.m.cfg.ScrubMetadata == nil {
		return
	}
	replaced, err := s.m.cfg.ScrubMetadata()
	if err != nil {
		s.addError("metadata", err)
	}
	for _, path := range replaced {
		s.update(func(report *scrub.Report) { report.Rebuilt = appendLimited(report, report.Rebuilt, path) })
	}
}

// verifyRequested verifies a directory, and returns the replicas that need a repair.
func (s *scrubs) verifyRequested(ctx context.Context, d *dir) (damaged []partition.ID, err error) {
	pass := s.newPass(ctx, func(n int) {
		s.update(func(report *scrub.Report) { report.Bytes += int64(n) })
	})
	pass.reached = func(string, int64) {}
	pass.failed = s.addError
	pass.verified = func(l loadedLog) {
		s.update(func(report *scrub.Report) { report.Logs++ })
		if len(l.log.Damage()) > 0 || s.m.repairs.isPending(l.r.id) {
			damaged = append(damaged, l.r.id)
		}
	}
	began := s.m.nowMs()
	if err := pass.scrubDir(d, "", 0); err != nil {
		return damaged, err
	}
	s.save(d, wal.ScrubState{CompleteMs: began})
	return damaged, nil
}

// repairOrReport repairs a replica now, and reports the damage that remains.
func (s *scrubs) repairOrReport(id partition.ID) {
	m := s.m
	const attempts = 5 // a compaction or a truncation can interrupt one
	var result repairResult
	for range attempts {
		m.repairs.note(id, func(*repairJob) {})
		if result = m.repairs.attempt(id); !result.mustRetry || !m.repairs.sleep(firstRepairPause) {
			break
		}
	}
	l, code := m.loadLog(id, jobRead, nil)
	if l.log == nil {
		if code == protocol.KafkaStorageError {
			entry := s.describe(id, wal.Damage{})
			s.addError(fmt.Sprintf("%s-%d", entry.Topic, entry.Partition),
				errors.New(cmp.Or(result.reason, "the log cannot be loaded")))
		}
		return
	}
	damage := l.log.Damage()
	if result.hasDoubts {
		damage = append(damage, wal.Damage{File: l.r.dir.Load().Path + "/" + l.r.name, Reason: "a batch has a wrong leader epoch"})
	}
	for _, d := range damage {
		entry := s.describe(id, d)
		entry.Obstacle = result.reason
		s.update(func(report *scrub.Report) { report.Damaged = appendLimited(report, report.Damaged, entry) })
	}
}
