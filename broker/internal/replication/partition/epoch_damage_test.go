package partition

import (
	"fmt"
	"slices"
	"testing"

	"weir/broker/internal/replication/partition/memlog"
	"weir/protocol/record"
)

// A replica without sources, whose epoch cache comes from the batches, corrects only what is certain.
func TestEpochsWithoutSources(t *testing.T) {
	for _, test := range []struct{ stored, want []int32 }{
		{[]int32{2, 2, 66, 2, 2}, []int32{2, 2, 2, 2, 2}},
		{[]int32{2, 2, 0, 2, 2}, []int32{2, 2, 2, 2, 2}},
		{[]int32{2, 2, 66}, []int32{2, 2, 2}},
		{stored: []int32{0, 0, 2, 0, 2, 2}}, // either batch may be damaged
		{stored: []int32{1, 1, 6, 6, 2, 2}}, // continued with older metadata
		{stored: []int32{7, 7, 9, 9}},       // a stray log in a new topic
		{stored: []int32{-1, 0, -1, 0, 1, 2}},
	} {
		t.Run(fmt.Sprint(test.stored), func(t *testing.T) {
			log := &memlog.Log{}
			for _, epoch := range test.stored {
				b := record.Builder{BaseOffset: log.End(), LeaderEpoch: epoch}
				b.Add(1, nil, nil)
				if err := log.Append(b.Bytes(), record.Set{Base: log.End(), Next: log.End() + 1}); err != nil {
					t.Fatal(err)
				}
			}
			check, got := leaderOfLog(t, log).NewEpochCheck(), slices.Clone(test.stored)
			for offset, epoch := range test.stored {
				if !check.IsDoubtful(int64(offset), epoch) {
					continue
				}
				doubts, err := check.FindDoubts(log, int64(offset))
				if err != nil {
					t.Fatal(err)
				}
				for _, d := range doubts {
					if right, _, _ := check.Resolve(d, 0, nil); right != d.Stored {
						got[d.From] = right
					}
				}
			}
			if test.want == nil {
				test.want = test.stored
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
