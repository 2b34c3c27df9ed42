package replica

import (
	"context"
	"errors"
	"time"

	"weir/broker/internal/replication/partition"
	"weir/broker/internal/replication/remotelog"
	"weir/internal/sys/budget"
	"weir/protocol"
	"weir/protocol/record"
)

// maxOlderRead limits the remote records of one Fetch. A read that must return at least one batch
// can exceed it by the rest of that batch.
const maxOlderRead = 8 << 20

// olderReads reads the older parts of partitions.
type olderReads struct {
	m       *Manager
	ctx     context.Context // ends when the broker stops
	stop    context.CancelFunc
	memory  *budget.Pool // for records, from before their read until they are released
	files   *budget.Pool // the files that records keep open
	outages remotelog.Outages
}

func (x *olderReads) init(m *Manager) {
	x.m = m
	x.ctx, x.stop = context.WithCancel(context.Background())
	x.memory = m.cfg.Budget.Remote
	segments := m.cfg.Budget.Segments
	x.files = budget.NewPool("remote", segments.Size()/16, segments.Source())
	x.outages.Pause = time.Minute
}

// olderRun is a read in progress.
type olderRun struct {
	*partition.OlderRead
	replica *replica
	part    remotelog.Part
	wanted  int32 // MaxBytes of the request, before it gets its share of the response
	batches remotelog.Batches
	err     error
}

// ReadOlder reads records that lie elsewhere, in several partitions at the same time. If enough are
// on this broker already, it returns them. Otherwise it waits until ctx ends. The older parts go on
// to fetch what has not arrived by then, so that a later call returns it. limit returns how many
// bytes the response may have. It is called when the reads begin.
func (m *Manager) ReadOlder(
	ctx context.Context, reads []partition.OlderRead, limit func() int32,
) {
	x := &m.olderReads
	runs := x.prepareRuns(reads)
	if len(runs) == 0 {
		return
	}
	bytes := 0
	for i := range runs {
		bytes += int(runs[i].Request.MaxBytes)
	}
	bytes = min(bytes, maxOlderRead, x.memory.Size()/8)
	needed := max(bytes, 0) // a client can send negative limits
	if runs[0].Request.Format != partition.Batches {
		needed *= 2
	}
	reserved, ok := x.memory.TryReserve(needed)
	if !ok {
		err := ctx.Err()
		if err == nil {
			reserved, err = x.memory.ReserveAny(ctx, needed)
		}
		if err != nil {
			return
		}
	}
	defer reserved.Release()
	newOlderResponse(x, len(runs), int32(min(bytes, int(limit())))).fill(ctx, runs)
	for i := range reads {
		x.countMemory(&reads[i].Result.Records, &reserved)
	}
}

// prepareRuns finds the older parts. A partition that is no longer here gets an error.
func (x *olderReads) prepareRuns(reads []partition.OlderRead) []olderRun {
	runs := make([]olderRun, 0, len(reads))
	for i := range reads {
		run := olderRun{OlderRead: &reads[i], wanted: reads[i].Request.MaxBytes}
		code, _ := x.m.withReplica(run.ID, func(r *replica) {
			run.replica = r
			run.part = r.older
		})
		if code == protocol.None && run.part == nil {
			code = protocol.NotLeaderOrFollower
		}
		if code != protocol.None {
			refuseRead(code, run.Result)
			continue
		}
		runs = append(runs, run)
	}
	return runs
}

// readBatches reads records, and converts them for old clients. Such a client cannot skip batches
// that have no records for it, such as the marker of a transaction. So readBatches reads on after
// them.
func (run *olderRun) readBatches(ctx context.Context) error {
	q := run.Request
	r := remotelog.Range{
		From:       max(q.Offset, q.SkipTo),
		Limit:      run.Result.OlderTo,
		MaxBytes:   int(q.MaxBytes),
		AtLeastOne: q.AtLeastOne,
		Committed:  q.Isolation == partition.ReadCommitted,
	}
	for {
		run.batches = remotelog.Batches{}
		d := &run.batches.Records
		err := run.part.Read(ctx, &r, &run.batches)
		if err != nil || d.Size == 0 {
			return err
		}
		if q.Format == partition.Batches {
			return run.replica.m.olderReads.limitFiles(d)
		}
		set, end, err := convertBatches(d, q)
		d.Release()
		if err != nil {
			return conversionCode(err)
		}
		if len(set) > 0 {
			*d = record.Data{Pieces: []record.Piece{{Bytes: set, N: len(set)}}, Size: len(set)}
			return nil
		}
		r.From = max(end, r.From+1)
	}
}

// complete puts the result of a run into the response. It returns false if there is none, because
// ctx has ended before the records arrived, because the first batch is too large, or because the
// log has got the records meanwhile.
func (x *olderReads) complete(ctx context.Context, run *olderRun) bool {
	res := run.Result
	d := run.batches.Records
	if run.err != nil {
		d.Release()
		if ctx.Err() != nil &&
			(errors.Is(run.err, context.Canceled) || errors.Is(run.err, context.DeadlineExceeded)) {
			return false
		}
		if errors.Is(run.err, remotelog.ErrOffsetOutOfRange) && run.isInLog() {
			return false
		}
		refuseRead(x.errorCode(run.replica, run.err), res)
		return true
	}
	if d.Size == 0 {
		d.Release()
		if !run.Request.AtLeastOne {
			return false
		}
		run.Request.SkipTo = res.OlderTo
	}
	res.OlderTo = 0
	res.Records = d
	if run.Request.Isolation == partition.ReadCommitted {
		res.Aborted = run.batches.Aborted
	}
	return true
}

// isInLog reports whether the log has the next records. A merge may have copied them after the read
// was planned, and the older part has forgotten them since.
func (run *olderRun) isInLog() bool {
	r := run.replica
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.p != nil && r.log.Start() <= max(run.Request.Offset, run.Request.SkipTo)
}

// errorCode returns the error code for the client. It logs errors that have none.
func (x *olderReads) errorCode(r *replica, err error) protocol.Code {
	var code protocol.Code
	switch {
	case errors.As(err, &code):
		return code
	case x.ctx.Err() != nil: // the broker stops
		return protocol.NotLeaderOrFollower
	}
	if x.outages.NoteError(err, x.m.steadyMs()) {
		x.m.log.Error("cannot read remote records", "partition", r.name, "error", err)
	}
	return protocol.KafkaStorageError
}
