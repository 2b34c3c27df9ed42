//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
)

// Whatever ends a controller's role, the only healthy voter gets it in a single election. The other voter has
// a full log directory but can store metadata, so Raft alone would elect it just as well.
func TestSuccessorIsHealthy(t *testing.T) {
	for name, end := range map[string]func(c *Cluster, controller int32){
		"shutdown":           func(c *Cluster, id int32) { c.Stop(id) },
		"kill":               func(c *Cluster, id int32) { c.Crash(Kill, id) },
		"removal":            (*Cluster).Remove,
		"full log directory": func(c *Cluster, id int32) { c.SizeDir(id, "data2", 1024, 100) },
		"full metadata disk": func(c *Cluster, id int32) {
			c.FillDisk(id)
			c.Stop(4) // the controller fails to record that, before a probe finds the disk full
		},
	} {
		for healthy := range 2 {
			t.Run(fmt.Sprint(name, "/", healthy), func(t *testing.T) {
				Run(t, Options{Nodes: 4, TwoDirs: true, Set: unbalanced}, func(c *Cluster) {
					controller := c.Controller()
					others := slices.DeleteFunc(c.Voters(controller), func(id int32) bool { return id == controller })
					want := others[healthy]
					c.SizeDir(others[1-healthy], "data2", 1024, 100)
					c.Sleep(10 * time.Second) // its next probe finds no space
					term := c.ledger.term(want)
					end(c, controller)
					c.Await(time.Minute, fmt.Sprintf("node %d is the controller", want), func(context.Context) error {
						active, err := c.Metric(want, "weir_controller_active")
						if err == nil && active != 1 {
							return errors.New("it is not")
						}
						return err
					})
					if got := c.ledger.term(want); got != term+1 {
						c.Errorf("the handover took %d elections", got-term)
					}
				})
			})
		}
	}
}
