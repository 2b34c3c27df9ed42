package tier

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"weir/broker/internal/replication/remotelog"
)

// restartWithNotes opens a new Store, and tells it what the broker has noted beside the log.
func (b *bed) restartWithNotes() {
	p := b.part(b.id)
	start, end, newest := p.Start(), p.End(), p.NewestMs()
	b.restart()
	b.part(b.id).Expect(start, end, newest)
}

// wantMissing fails the test unless reads at these offsets return the error for missing objects.
func (b *bed) wantMissing(offsets ...int64) {
	b.t.Helper()
	for _, offset := range offsets {
		got, err := b.read(offset, offset+1)
		if _, ok := errors.AsType[*missingError](err); !ok || !strings.Contains(err.Error(), "weir kafka-delete-records") {
			b.t.Errorf("at offset %d: records %v, error %v", offset, got, err)
		}
	}
}

// hide removes the objects whose keys contain a text from the bucket. restore brings them back.
func (b *bed) hide(text string) (restore func()) {
	keys := b.bucket.keys(text)
	hidden := map[string][]byte{}
	b.bucket.change(func(objects map[string][]byte) {
		for _, key := range keys {
			hidden[key] = objects[key]
			delete(objects, key)
		}
	})
	return func() { b.bucket.change(func(objects map[string][]byte) { maps.Copy(objects, hidden) }) }
}

// A broker with the name of another, empty bucket must not forget the records in the first one.
func TestEmptyBucket(t *testing.T) {
	b := newBed(t, nil)
	b.write(200)
	b.runOnce()
	b.deleteLocal()
	local := b.log.Start()
	restore := b.hide("")
	b.restartWithNotes()
	if p := b.part(b.id); p.Start() != 0 || p.End() < local {
		t.Errorf("before the list, the part has offsets %d to %d", p.Start(), p.End())
	}
	b.wantMissing(0, 1000, local-1)
	b.write(100)
	b.runOnce()
	b.deleteLocal()
	b.wantMissing(0, 1000, local-1)
	if keys := b.bucket.keys("/0/0"); len(keys) > 0 || b.log.Start() != local {
		t.Errorf("uploaded to the wrong bucket: %v. The log begins at %d, and before at %d", keys, b.log.Start(), local)
	}
	restore()
	b.now = b.now.Add(time.Hour)
	b.runOnce()
	b.deleteLocal()
	if b.log.Start() <= local {
		t.Error("the uploads do not go on")
	}
	b.wantRecords(0, b.log.Start())
}

// A follower may have listed the bucket just before the leader uploads an object. If the follower
// then hears of the object, a client must not get an error for its records.
func TestUploadAfterTheList(t *testing.T) {
	b := newBed(t, nil)
	b.write(200)
	b.runOnce()
	b.deleteLocal()
	p := b.part(b.id)
	start, end, newest := p.Start(), p.End(), p.NewestMs()
	upload := b.hide("")
	b.restart()
	b.read(0, 1) // lists the bucket
	upload()
	b.part(b.id).Expect(start, end, newest)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	// A request that does not wait for the new list must not get an error for the object either.
	err := b.part(b.id).Read(ended, &remotelog.Range{From: 0, Limit: 1, MaxBytes: 1, AtLeastOne: true}, &remotelog.Batches{})
	if _, isMissing := errors.AsType[*missingError](err); isMissing {
		t.Errorf("before the new list: %v", err)
	}
	b.wantRecords(0, b.log.Start())
}

// Without some of the objects, only their records are missing, until the user gives them up.
func TestHiddenObjects(t *testing.T) {
	for _, which := range []string{"first", "middle", "last"} {
		b := newBed(t, nil)
		b.write(200)
		b.runOnce()
		b.deleteLocal()
		keys := b.bucket.keys("/0/0")
		i := map[string]int{"first": 0, "middle": 3, "last": len(keys) - 1}[which]
		v := b.part(b.id).view.Load()
		o := v.objects[i]
		for _, withNotes := range []bool{true, false} { // also without a restart
			restore := b.hide(keys[i])
			if withNotes {
				b.restartWithNotes()
			}
			b.now = b.now.Add(leaderRelistAfter)
			b.runOnce()
			b.wantMissing(o.Start, o.End-1)
			if i > 0 {
				b.wantRecords(0, o.Start)
			}
			if o.End < v.end {
				b.wantRecords(o.End, v.end)
			}
			restore()
			b.now = b.now.Add(time.Hour)
			b.wantRecords(0, v.end)
		}
		b.hide(keys[i])
		b.restartWithNotes()
		if err := b.part(b.id).DeleteTo(o.End); err != nil {
			t.Fatal(err)
		}
		b.runOnce()
		b.write(100)
		b.runOnce()
		b.deleteLocal()
		if _, err := b.read(o.Start, o.End); !errors.Is(err, remotelog.ErrOffsetOutOfRange) {
			t.Errorf("%s: records that were given up: %v", which, err)
		}
		b.wantRecords(o.End, b.log.Start())
		b.restart()
		b.wantRecords(o.End, b.log.Start())
	}
}

// A damaged object without which the others cannot be read can be given up, too.
func TestGiveUpDamagedObject(t *testing.T) {
	b := newBed(t, nil)
	b.write(100)
	b.runOnce()
	b.deleteLocal()
	keys := b.bucket.keys("/0/0")
	last := keys[len(keys)-1]
	b.bucket.change(func(objects map[string][]byte) { objects[last][len(objects[last])-20] ^= 1 })
	b.restartWithNotes()
	if _, err := b.read(0, 1); err == nil {
		t.Fatal("read without the leader epochs")
	}
	if err := b.part(b.id).DeleteTo(b.log.Start()); err != nil {
		t.Fatal(err)
	}
	b.now = b.now.Add(time.Hour)
	start := b.log.Start()
	b.write(100)
	b.runOnce()
	b.deleteLocal()
	b.wantRecords(start, b.log.Start())
	if got := b.bucket.keys(last); len(got) > 0 {
		t.Errorf("%v is still there", got)
	}
}

// What retention or DeleteRecords has removed is not missing, whatever the bucket has now.
func TestDeletedRecordsAreNotMissing(t *testing.T) {
	for name, remove := range map[string]func(*bed){
		"DeleteRecords": func(b *bed) { b.part(b.id).DeleteTo(1000) },
		"retention": func(b *bed) {
			b.cfg.RetentionBytes = 1 << 20
			b.runOnce()
		},
	} {
		b := newBed(t, nil)
		b.write(200)
		b.runOnce()
		b.deleteLocal()
		remove(b)
		start := b.part(b.id).Start()
		if start == 0 {
			t.Fatalf("%s has removed nothing", name)
		}
		b.hide("")
		b.restartWithNotes()
		b.wantMissing(start)
		if _, err := b.read(start-1, start); !errors.Is(err, remotelog.ErrOffsetOutOfRange) {
			t.Errorf("%s: %v", name, err)
		}
		if name == "retention" {
			b.cfg.RetentionBytes = -1
		}
		b.cfg.RetentionMs = 1000
		b.now = b.now.Add(time.Hour)
		b.runOnce()
		if p := b.part(b.id); p.Start() != p.End() {
			t.Errorf("%s: missing records never expire", name)
		}
	}
}

// A search by time must not jump over missing records that could match.
func TestSearchMissingRecords(t *testing.T) {
	b := newBed(t, nil)
	b.write(200)
	b.runOnce()
	b.deleteLocal()
	v := b.part(b.id).view.Load()
	b.hide(b.bucket.keys("/0/0")[3])
	b.restartWithNotes()
	o := v.objects[3]
	for _, x := range []struct {
		ms     int64
		wantOK bool
	}{{o.Start - 5, true}, {o.Start, false}, {o.End - 1, false}, {o.End + 5, true}} {
		found, err := b.part(b.id).FindTime(t.Context(), x.ms, 0)
		if ok := err == nil && found.Offset == x.ms; ok != x.wantOK {
			t.Errorf("time %d of %d to %d: %+v, %v", x.ms, o.Start, o.End, found, err)
		}
	}
}

// A follower deletes its segments soon after the upload if the periodic work runs often.
func TestFollowersKeepUpWithTheInterval(t *testing.T) {
	settings := map[string]string{"remote.log.manager.task.interval.ms": "500"}
	b := newBed(t, settings)
	b.write(200)
	b.runOnce()
	uploaded := b.part(b.id).Highest()
	upload := b.hide("")
	b.leads = false
	b.Store.Close()
	b.open(settings)
	b.runOnce() // lists the bucket before the upload
	upload()
	b.now = b.now.Add(time.Second)
	b.runOnce()
	if got := b.part(b.id).Highest(); got != uploaded {
		t.Errorf("after a second, the follower knows uploads up to %d, want %d", got, uploaded)
	}
}

func TestFollowersListSlowStoreLessOften(t *testing.T) {
	for latency, want := range map[time.Duration]int{0: 120, time.Second: 6, 10 * time.Second: 2} {
		b := newBed(t, map[string]string{"remote.log.manager.task.interval.ms": "500"})
		b.leads = false
		b.write(200)
		b.runOnce()
		lists := 0
		b.bucket.onList = func() { lists, b.now = lists+1, b.now.Add(latency) }
		for end := b.now.Add(2 * time.Minute); b.now.Before(end); {
			b.now = b.now.Add(time.Second)
			b.runOnce()
		}
		if lists != want {
			t.Errorf("with a latency of %s, there were %d lists in two minutes, want %d", latency, lists, want)
		}
	}
}
