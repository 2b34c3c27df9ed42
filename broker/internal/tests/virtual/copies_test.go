//go:build synctests

package virtual

import (
	"context"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"weir/broker/internal/tests/testdisk"
	"weir/internal/net/memnet"
)

// cloneHosts returns a cluster on other hosts of the same network, with snapshots of the nodes' disks. Its
// configs name only its own hosts.
func cloneHosts(c *Cluster, ids ...int32) *Cluster {
	twin := &Cluster{record: c.record, options: c.options, common: c.common, network: c.network, nodes: map[int32]*node{}}
	twin.ledger = newRaftLedger()
	for _, id := range ids {
		disk, err := testdisk.New(filepath.Join(c.dir, fmt.Sprint("clone", id)), c.options.Seed)
		c.Must(err)
		synctest.Wait()
		backup, err := c.node(id).disk.Backup()
		c.Must(err)
		c.Must(disk.Restore(backup))
		twin.nodes[id] = &node{disk: disk, ip: fmt.Sprint("192.0.2.", 100+id)}
	}
	return twin
}

// runClones restarts the brokers whenever they exit, and returns the reasons.
func runClones(twin *Cluster, d time.Duration) (exits string) {
	ctx, cancel := context.WithTimeout(twin.Context(), d)
	defer cancel()
	var running sync.WaitGroup
	reasons := make([]string, len(twin.nodes))
	for i, id := range twin.Nodes() {
		p, cfg := twin.newProcess(id)
		cfg.Logger = twin.logger(fmt.Sprint("clone", id), p.crashed.Load)
		running.Go(func() {
			defer p.sockets.Kill()
			for ctx.Err() == nil {
				reasons[i] += fmt.Sprintln(p.serve(ctx, cfg))
				twin.Sleep(3 * time.Second) // the pause of a service manager
			}
		})
	}
	running.Wait()
	return strings.Join(reasons, "")
}

func TestCopiesDoNotDisturbTheirOriginals(t *testing.T) {
	for _, name := range []string{"controller", "follower", "all", "all with a quorum", "same advertised address"} {
		t.Run(name, func(t *testing.T) {
			Run(t, Options{}, func(c *Cluster) {
				c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
				c.Write("t", 10)
				active := c.Controller()
				var twin *Cluster
				switch name {
				case "controller":
					twin = cloneHosts(c, active)
				case "follower":
					twin = cloneHosts(c, c.Nodes(active)[0])
				case "same advertised address":
					id := c.Nodes(active)[0]
					twin = cloneHosts(c, id)
					twin.options.Set = []string{"advertised.listeners=PLAINTEXT://" + c.addresses(id)[0]}
				case "all":
					twin = cloneHosts(c, c.Nodes()...)
				default:
					// Two copies elect a leader in isolation, which then reaches the third original.
					twin = cloneHosts(c, c.Nodes(c.Nodes(active)[0])...)
					link := func(l memnet.Link) {
						for _, a := range twin.nodes {
							for _, b := range c.nodes {
								c.network.SetLink(a.ip, b.ip, l)
								c.network.SetLink(b.ip, a.ip, l)
							}
						}
					}
					link(memnet.Link{Blocked: true})
					time.AfterFunc(20*time.Second, func() { link(lan) })
				}
				c.CreateTopic("later", []int32{1, 2, 3})
				before := c.Partitions(active, "t")
				if exits := runClones(twin, time.Minute); name != "all with a quorum" && !strings.Contains(exits, "belongs to the node at") {
					c.Errorf("the copies have exited with: %s", exits)
				}
				c.Sleep(10 * time.Second) // for verdicts on the processes that have exited
				if after := c.Partitions(active, "t"); c.Controller() != active || !reflect.DeepEqual(before, after) {
					c.Errorf("controller %d and %+v became %d and %+v", active, before, c.Controller(), after)
				}
				c.Check()
			})
		})
	}
}

func TestAllNodesMoveAfterPowerFailure(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.Crash(PowerFailure, c.Nodes()...)
		for _, id := range c.Nodes() {
			c.ChangeAddress(id)
		}
		c.Start(c.Nodes()...)
		c.Check()
	})
}
