package raft

import (
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"weir/controller"
)

func TestChangeLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		c := changeLog{log: slog.New(slog.NewTextHandler(&out, nil))}
		old := &controller.Partition{Leader: 1, ISR: []int32{1, 2}, Replicas: []int32{1, 2}}
		now := &controller.Partition{Leader: 2, ISR: []int32{2}, Replicas: []int32{1, 2}, LeaderEpoch: 4}
		add := func(kind controller.ChangeKind, n int32) {
			c.add([]controller.Change{{Kind: kind, Reason: "why", Topic: "t", Partition: n, Old: old, New: now}})
		}
		want := func(text string) {
			t.Helper()
			synctest.Wait()
			c.mu.Lock()
			defer c.mu.Unlock()
			got := ""
			for line := range strings.Lines(out.String()) {
				_, rest, _ := strings.Cut(line, "level=")
				got += rest
			}
			if got != text {
				t.Errorf("got %q, want %q", got, text)
			}
			out.Reset()
		}
		const details = " partition=t-0 reason=why leader=1->2 isr=[1,2]->[2] replicas=[1,2] leaderEpoch=4\n"
		add(controller.LeaderChanged, 0)
		want(`INFO msg="leader changed"` + details)
		for n := range int32(1300) {
			add(controller.ISRShrank, n)
		}
		want("")
		time.Sleep(changeLogPause) // on the fake clock
		want(`INFO msg="ISR shrank" partitions=1300 reason=why first=t-0,t-1,t-2,t-3,t-4` + "\n")
		c.add(slices.Repeat([]controller.Change{
			{Kind: controller.MoveStarted, Reason: "why", Topic: "t", Old: old, New: now, Planned: true}}, 9))
		want(strings.Repeat(`INFO msg="reassignment started"`+details, 9))
		add(controller.LeaderLost, 0)
		c.close()
		want(`WARN msg="partition has no leader"` + details)
	})
}
