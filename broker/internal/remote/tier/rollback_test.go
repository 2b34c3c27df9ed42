package tier

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"weir/controller"
	"weir/protocol"
)

// register gives the broker a log directory and an incarnation.
func (b *bed) register(directory byte) {
	b.merge(&controller.RegisterBrokerRecord{
		BrokerID: 1, BrokerEpoch: b.image.Offset + 1, Incarnation: protocol.UUID{7}, LogDirs: []protocol.UUID{{directory}},
	})
}

// start restarts the Store with the check. late gets the error that stops the broker.
func (b *bed) start() (late chan error, err error) {
	b.restart()
	late = make(chan error, 1)
	b.BeginCheck(protocol.UUID{7}, func(err error) { late <- err })
	return late, b.AwaitCheck(b.t.Context())
}

func (b *bed) mustStart() chan error {
	b.t.Helper()
	late, err := b.start()
	if err != nil {
		b.t.Fatal(err)
	}
	return late
}

// beginTerm appends the record of a new term to the metadata.
func (b *bed) beginTerm(number int32, isRecovery bool) {
	term := controller.Term{Number: number, ID: uint64(number), AfterOffset: b.image.Offset, AfterTerm: b.image.Epoch}
	records := []controller.Record{term.Record()}
	if isRecovery {
		recovery := term.Record().(*controller.ConfigRecord)
		recovery.ResourceName = "recovery"
		records = append(records, recovery)
	}
	img, _, err := controller.Merge(b.image, records, b.image.Offset+1, number)
	if err != nil {
		b.t.Fatal(err)
	}
	b.image = img
}

// rolledBack returns a broker whose metadata is older than its mark, and that has segments to upload.
func rolledBack(t *testing.T) *bed {
	b := newBed(t, nil)
	b.register(1)
	backup := b.image
	for range 3 {
		b.mustStart()
		b.register(1)
		b.run(30)
	}
	if marks, err := b.Marks(t.Context()); err != nil || !slices.Equal(marks, []controller.Mark{b.image.Mark()}) {
		t.Fatalf("the marks are %v, %v; want only %v", marks, err, b.image.Mark())
	}
	b.image = backup
	b.write(30)
	return b
}

func TestMarkProvesRollback(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := rolledBack(t)
		for term := range int32(5) { // each failed start appends to the metadata
			b.beginTerm(term+2, false)
			if _, err := b.start(); !isRollback(err) {
				t.Fatalf("start %d: %v", term, err)
			}
		}
		b.beginTerm(1000, true)
		b.mustStart()
	})
}

func TestMarkOfEarlierClusterOrLaggingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := rolledBack(t)
		old := b.image
		b.register(2)
		b.mustStart()

		for range 3 {
			b.register(1)
		}
		b.restart()
		b.Apply(nil, old, nil)
		b.BeginCheck(protocol.UUID{}, func(error) {})
		if err := b.AwaitCheck(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

// hungBucket lists nothing until it is released.
type hungBucket struct {
	Bucket
	released chan struct{}
}

func (h hungBucket) List(ctx context.Context, q Query) (Page, error) {
	<-h.released
	return h.Bucket.List(ctx, q)
}

func TestCheckAfterOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := rolledBack(t)
		before := b.bucket.keys("")
		b.restart()
		released := make(chan struct{})
		b.marked.Bucket, b.bucket.down = hungBucket{b.bucket, released}, errDown
		var late error
		b.BeginCheck(protocol.UUID{}, func(err error) { late = err })
		if err := b.AwaitCheck(t.Context()); err != nil {
			t.Fatal(err)
		}
		close(released)
		synctest.Wait()
		b.bucket.down = nil
		b.runOnce()
		b.refreshMark()
		if _, err := b.read(0, 10); !isRollback(err) || !isRollback(late) {
			t.Errorf("a read returns %v, and the broker stops with %v", err, late)
		}
		b.wantKeys("", before)
	})
}

func (b *bed) wantKeys(text string, want []string) {
	b.t.Helper()
	if got := b.bucket.keys(text); !slices.Equal(got, want) {
		b.t.Errorf("the objects are\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestMarkOfCopyDoesNotStopOriginal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBed(t, nil)
		b.register(1)
		late := b.mustStart()
		b.bucket.objects[b.clusterPrefix()+savedMark{controller.Mark{Term: 9}, protocol.UUID{1}.String()}.name()] = nil
		if end := b.run(50); end == 0 || len(late) > 0 {
			t.Errorf("uploaded up to %d, with %d faults", end, len(late))
		}
	})
}

func TestObjectsWithoutMarksProveRollback(t *testing.T) {
	for _, isLate := range []bool{false, true} {
		t.Run(fmt.Sprint("late=", isLate), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBed(t, nil)
				b.setEpoch(1)
				b.run(50)
				if isLate {
					b.bucket.down = errDown
				}
				_, err := b.start()
				b.register(1)
				b.merge(&controller.PartitionChangeRecord{TopicID: b.id.Topic, Leader: 1})
				if isLate {
					b.bucket.down = nil
					err = b.verifyHistory(t.Context())
				}
				if !isRollback(err) {
					t.Errorf("got %v", err)
				}
				b.mustStart() // an upgrade: the metadata has the epoch of the objects
			})
		})
	}
}
