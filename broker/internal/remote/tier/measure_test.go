package tier

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"

	"weir/broker/internal/replication/remotelog"
	"weir/broker/metrics"
	"weir/controller"
	"weir/protocol"
)

func TestMeasureTasks(t *testing.T) {
	b := newBed(t, map[string]string{
		"remote.log.reader.threads":                  "4",
		"remote.log.manager.copier.thread.pool.size": "2",
	})
	b.write(100)
	b.runOnce()
	p := b.part(b.id)
	if _, err := p.StateAt(t.Context(), p.End()); err != nil {
		t.Fatal(err)
	}
	b.bucket.down = errDown
	if _, err := p.StateAt(t.Context(), p.End()); err == nil {
		t.Fatal("there is a state, but the store is down")
	}
	b.bucket.down = nil
	b.wantRecords(p.End()-10, p.End()) // the last batch, so that nothing is read ahead
	for _, pool := range []*slots{&b.readers, &b.copiers} {
		leave, err := pool.enter(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		defer leave()
	}
	s := metrics.Snapshot{
		Now:      b.now,
		Image:    b.image,
		Changes:  metrics.NewChanges(1, func() bool { return true }),
		Requests: new(metrics.Requests),
		Recent:   new(metrics.Recent),
	}
	b.Measure(&s)
	var page bytes.Buffer
	if err := metrics.Write(&page, &s); err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{
		`kafka_server_brokertopicmetrics_buildremotelogauxstaterequests_total{topic="orders"} 2`,
		`kafka_server_brokertopicmetrics_buildremotelogauxstateerrors_total{topic="orders"} 1`,
		`kafka_log_remote_remotestoragethreadpool_remotelogreadertaskqueuesize 0`,
		`kafka_log_remote_remotestoragethreadpool_remotelogreaderavgidle_percent 0.75`,
		`kafka_log_remote_remotelogmanager_remotelogmanagertasksavgidle_percent 0.5`,
		`kafka_log_remote_remotelogmanager_remotelogreaderfetchrateandtimems_count 1`,
		`kafka_log_remote_remotelogmanager_remotelogreaderfetchrateandtimems{quantile="0.50"} `,
	} {
		if !strings.Contains(page.String(), "\n"+line) {
			t.Errorf("the page lacks %s", line)
		}
	}
}

// A Fetch first asks for records without waiting for them. Only a failure of the store is an error.
func TestLateRecordsAreNoFetchErrors(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	p := b.part(b.id)
	var batches remotelog.Batches
	b.bucket.mu.Lock() // or the download could finish before the read looks for its result
	err := p.Read(remotelog.Ended, &remotelog.Range{Limit: p.End(), MaxBytes: 1 << 20}, &batches)
	b.bucket.mu.Unlock()
	if err == nil {
		t.Fatal("the records were in memory")
	}
	if n := p.meter[metrics.RemoteFetchErrors].Load(); n != 0 {
		t.Errorf("%d reads have failed", n)
	}
}

// As in Kafka, the leader of a partition measures what is to be uploaded and deleted.
func TestMeasureLags(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	size := int64(0)
	for _, key := range b.bucket.keys("/0/0") {
		size += int64(len(b.bucket.objects[key]))
	}
	objects := int64(len(b.bucket.keys("/0/0")))
	b.cfg.RetentionMs = 0
	b.bucket.down = errDown
	b.write(100)
	b.runOnce()
	lags := func() (found [4]int64) {
		var s metrics.Snapshot
		b.Measure(&s)
		for i, value := range []int{
			metrics.RemoteDeleteLagSegments, metrics.RemoteDeleteLagBytes,
			metrics.RemoteCopyLagSegments, metrics.RemoteCopyLagBytes,
		} {
			found[i] = s.Remote[0].Value[value]
		}
		return found
	}
	if got := lags(); got[0] != objects || got[1] != size || got[2] == 0 || got[3] < got[2]<<17 {
		t.Errorf("lags %v, want %d objects with %d bytes to delete", got, objects, size)
	}
	percent := func() (found []metrics.TieredPartition) {
		var s metrics.Snapshot
		b.Measure(&s)
		return s.Tiered
	}
	setLeader := func(id int32) {
		b.merge(&controller.PartitionChangeRecord{
			TopicID: b.id.Topic, Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: id,
			Directories: make([]protocol.UUID, 2),
		})
	}
	setLeader(2)
	if got := percent(); len(got) != 0 {
		t.Errorf("a follower has the sizes %v", got)
	}
	if got := lags(); got != [4]int64{} {
		t.Errorf("a follower has the lags %v", got)
	}
	setLeader(1)
	if got := lags(); got != [4]int64{} {
		t.Errorf("a new leader has the lags %v of its earlier epoch", got)
	}
	b.setEpoch(2)
	b.cfg.RetentionMs = -1
	b.cfg.RetentionBytes = 10 << 20
	b.cfg.LocalRetentionBytes = 1 << 20
	b.bucket.down = nil
	b.runOnce()
	if got := percent(); len(got) != 1 || got[0].RetentionPercent < 10 || got[0].RetentionPercent > 30 || got[0].LocalPercent < 100 {
		t.Errorf("the sizes are %+v", got)
	}
	if got := lags(); got != [4]int64{} {
		t.Errorf("after all work, the lags are %v", got)
	}
}

func TestWaitingTasks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s slots
		s.setLimit(1)
		leave, _ := s.enter(t.Context())
		for range 3 {
			go func() {
				if leave, err := s.enter(t.Context()); err == nil {
					leave()
				}
			}()
		}
		synctest.Wait()
		if n, idle := s.waiting.Load(), s.idleShare(); n != 3 || idle != 0 {
			t.Errorf("%d tasks wait, and %v of the slots are idle", n, idle)
		}
		leave()
		synctest.Wait()
		if n, idle := s.waiting.Load(), s.idleShare(); n != 0 || idle != 1 {
			t.Errorf("%d tasks wait after all have run, and %v of the slots are idle", n, idle)
		}
	})
}
