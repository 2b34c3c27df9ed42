//go:build synctests

package virtual

import (
	"testing"
	"time"

	"weir/internal/net/memnet"
)

// A broker whose heartbeat went to a silent controller asks the next one before its session expires.
func TestSilentController(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		controller := c.Controller()
		others := c.Nodes(controller)
		for _, id := range others {
			c.BlockDials(id, controller)
		}
		c.Sleep(2500 * time.Millisecond) // each has a heartbeat in flight
		c.Crash(PowerFailure, controller)
		c.AwaitReady(others...)
		c.Sleep(5 * time.Second)
		for range 300 {
			c.Sleep(100 * time.Millisecond)
			c.Must(c.checkReady(others))
		}
	})
}

// A client's request has a longer timeout than a heartbeat. It goes to the next controller as soon as
// there is one.
func TestRequestToSilentController(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		controller := c.Controller()
		c.Crash(PowerFailure, controller)
		c.Must(createVia(c, c.Nodes(controller)[0], "t", 14*time.Second))
	})
}

// A broker stops soon even when another one is silent and has not heard of the new leaders, or when
// all others are, so that there is no controller.
func TestStopAmongSilent(t *testing.T) {
	for silent := 1; silent <= 2; silent++ {
		// With these sessions and with gossip intact, fencing does not end the wait.
		Run(t, Options{Set: []string{"broker.session.timeout.ms=120000"}}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
			controller := c.Controller()
			c.SetLinks(c.Nodes(), c.Nodes(controller)[:silent], memnet.Link{DialsBlocked: true})
			if took := c.Stop(controller); took > 10*time.Second {
				c.Errorf("with %d silent nodes, the stop took %v", silent, took)
			}
		})
	}
}

// When the controller is gone, a broker tells another one to ask for votes. It does not wait for
// the response when it is stopped.
func TestStopWhileItElects(t *testing.T) {
	// If the unreachable node wins the election, a controlled shutdown takes its own five seconds.
	Run(t, Options{Set: []string{"controlled.shutdown.enable=false"}}, func(c *Cluster) {
		controller := c.Controller()
		others := c.Nodes(controller)
		// Asking for a pre-vote leaves an idle stream, on which a request waits longer than a dial would.
		c.BlockDials(controller, others[1])
		c.Sleep(5 * time.Second)
		c.Heal()
		c.AwaitInSync()
		c.BlockDials(others[1], others[0])
		c.Crash(Kill, controller)
		c.Sleep(100 * time.Millisecond)
		if took := c.Stop(others[1]); took > 5*time.Second {
			c.Errorf("the stop took %v", took)
		}
	})
}

// A controller whose handover outlasts its shutdown must not spin, which would stop the clock.
func TestStopAllOnSlowLinks(t *testing.T) {
	for delay := 20 * time.Millisecond; delay <= 100*time.Millisecond; delay += 20 * time.Millisecond {
		Run(t, Options{}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
			c.SetLinks(c.Nodes(), c.Nodes(), memnet.Link{Delay: delay})
			c.Stop(1, 2, 3)
			c.Heal()
			c.Start(1, 2, 3)
			c.Check()
		})
	}
}
