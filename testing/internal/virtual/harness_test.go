//go:build synctests

package virtual

import (
	"strings"
	"testing"
	"time"

	"weir/testing/workload"
)

func TestChecksCanFail(t *testing.T) {
	for want, story := range map[string]func(*Cluster){
		"5 acknowledged records are lost": func(c *Cluster) {
			c.CreateTopic("t", []int32{3})
			c.Write("t", 1)
			c.Stop(3)
			restore := c.Backup(3)
			c.Start(3)
			c.Write("t", 5)
			c.Stop(3)
			restore()
			c.Start(3)
			c.Check()
		},
		"has not acknowledged": func(c *Cluster) {
			c.StartWorkload(workload.Config{Transactions: true})
			c.Burst()
			c.Crash(Kill, 2, 3)
			c.Write(workload.Topic, 1)
		},
		"the cluster is in sync": func(c *Cluster) {
			c.Isolate(3)
			c.Sleep(time.Minute)
			c.Check()
		},
		"their baseline": func(c *Cluster) {
			c.StartWorkload(workload.Config{})
			go c.Sleep(time.Hour)
			c.Check()
		},
		"panic": func(c *Cluster) { c.Burst() },
	} {
		if r := play(t, Options{}, story); len(r.failures) != 1 || !strings.Contains(r.failures[0], want) {
			t.Errorf("the failures are %q, want one with %q", r.failures, want)
		}
	}
}
