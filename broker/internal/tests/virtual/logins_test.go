//go:build synctests

package virtual

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker"
	"weir/internal/net/memnet"
)

// Every story with dedicated controllers fails if a node uses plaintext or the wrong credentials.
var dedicated = Options{Controllers: 3}

func TestDedicatedControllers(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		c.StartWorkload(everything)
		c.Roll()
		c.AwaitReady(c.Add())
		c.Remove(1)
		for _, id := range []int32{2, c.Controller()} {
			c.Crash(PowerFailure, id)
			c.ChangeAddress(id)
			c.Start(id)
			c.AwaitInSync()
		}
		c.Crash(Kill, c.Nodes()...)
		c.startApart(c.Nodes()...)
		c.Check()
	})
}

// The quorum still has the broker's address, and a node without a cluster opens no Reverse streams.
func TestBrokerOfDedicatedControllersLosesItsDisk(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		for i, how := range []Crash{Kill, PowerFailure} {
			id := int32(i + 1)
			c.Crash(how, id)
			c.Wipe(id)
			c.Start(id)
			c.AwaitReady(id)
			c.AwaitInSync()
		}
		c.expectRecords(map[string]int{"t": 3})
	})
}

// The empty node learns a broker's address from a controller without a quorum, before it has any metadata.
func TestEmptyNodeDoesNotGuessWithoutQuorum(t *testing.T) {
	for _, id := range []int32{2, FirstController + 1} {
		Run(t, Options{Controllers: 3, Nodes: 2}, func(c *Cluster) {
			c.Crash(Kill, c.Nodes()...)
			c.Wipe(id)
			c.Start(1, FirstController, id)
			c.Sleep(5 * time.Second)
			c.Start(c.Nodes()...)
			c.AwaitInSync()
		})
	}
}

// The emptied voters know voters 4 and 5 only by their join requests. Node 6 has no vote, so the metadata does not
// describe its listener either.
func TestEmptiedVotersReachOtherControllers(t *testing.T) {
	Run(t, inImage(Options{Nodes: 6, Secure: true, ControllerListener: true}), func(c *Cluster) {
		c.options.Set = append(c.options.Set, fmt.Sprintf("cluster.join=%s:9093,%s:9093,%s:9093", c.ip(1), c.ip(2), c.ip(3)))
		c.CreateTopic("t", []int32{4, 5})
		c.Write("t", 3)
		c.recreate(othersRun, 1, 2, 3)
		c.AwaitInSync()
		c.expectRecords(map[string]int{"t": 3})
	})
}

// The metadata of the first survivor does not list the second one, which alone has the topic.
func TestRecoveryIncludesUnlistedSurvivor(t *testing.T) {
	for _, o := range []Options{{Nodes: 4, Secure: true, ControllerListener: true}, {Nodes: 1, Controllers: 1}} {
		Run(t, inImage(o), func(c *Cluster) {
			stale := int32(o.Nodes)
			voters := c.Nodes(stale)
			if o.ControllerListener {
				c.options.Set = append(c.options.Set, fmt.Sprintf("cluster.join=%s:9093,%s:9093", c.ip(1), c.ip(stale)))
			}
			c.Sleep(5 * time.Second)
			c.Stop(stale)
			fresh := c.Add()
			c.AwaitReady(fresh)
			c.CreateTopic("t", []int32{fresh})
			c.Write("t", 3)
			c.Crash(Kill, c.Nodes(stale)...)
			for _, id := range voters {
				c.Wipe(id)
			}
			c.Start(c.Nodes(fresh)...)
			c.Sleep(time.Second)
			c.Start(fresh)
			c.AwaitInSync()
			c.expectRecords(map[string]int{"t": 3})
		})
	}
}

// The leader's address is not in the configuration of the new broker, and a slow handshake is no reason to try
// other credentials there.
func TestBrokerIsRedirectedToDedicatedController(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		follower := c.Nodes(append(c.Brokers(), c.Controller())...)[0]
		c.options.Set = []string{"controller.quorum.bootstrap.servers=" + c.addresses(follower)[0]}
		c.addHost(4)
		link := memnet.Link{Delay: 150 * time.Millisecond}
		c.SetLinks([]int32{4}, c.Nodes(), link)
		c.SetLinks(c.Nodes(), []int32{4}, link)
		c.Start(4)
		c.AwaitReady(4)
	})
}

// The fourth controller is neither a voter nor in the configuration of the running nodes.
func TestDedicatedControllerIsAdded(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		id := FirstController + 3
		c.addHost(id)
		c.Start(id)
		c.Sleep(time.Minute)
		c.Check()
		if c.Logged("cannot reach a node")+c.Logged("has exited") > 0 {
			c.Errorf("some nodes do not reach each other")
		}
	})
}

// Broker 2 starts without a leader and gossip, and finds a member that has not registered.
func TestUnregisteredMemberIsNotGuessed(t *testing.T) {
	Run(t, Options{Controllers: 1, Nodes: 2}, func(c *Cluster) {
		id := c.Add()
		c.Sleep(100 * time.Millisecond)
		c.Cut(id, FirstController, 1)
		c.Crash(Kill, 2)
		c.Cut(2, FirstController, 1)
		c.Start(2)
		c.Sleep(10 * time.Second)
		c.Heal()
		c.Check()
	})
}

// Broker 2 knows the moved broker 3 only by gossip, and tells it that it leaves whenever its start times out.
func TestLeavingNodeDoesNotGuess(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		c.Crash(Kill, 2)
		c.Isolate(2)
		c.Start(2)
		c.Crash(PowerFailure, 3)
		c.ChangeAddress(3) // its new address is not cut off
		c.Start(3)
		c.Sleep(10 * time.Minute)
		c.Heal()
		c.Check()
	})
}

// The survivor knows the listener of the recovering node neither from its configuration, nor from gossip, nor as a voter's.
func TestSurvivorFollowsUnlistedNode(t *testing.T) {
	Run(t, Options{Nodes: 1, Controllers: 3}, func(c *Cluster) {
		survivor, unlisted := FirstController+2, FirstController+3
		c.addHost(unlisted)
		c.Start(unlisted)
		c.AwaitInSync()
		c.Crash(Kill, c.Nodes()...)
		c.options.Set = []string{"controller.quorum.bootstrap.servers=" + strings.Join(c.addresses(FirstController, survivor), ",")}
		c.Start(survivor)
		c.Recover(unlisted)
		c.Start(unlisted)
		c.AwaitReady(survivor, unlisted)
	})
	Run(t, Options{Nodes: 4, Secure: true, ControllerListener: true}, func(c *Cluster) {
		c.Crash(Kill, c.Nodes()...)
		c.options.Set = []string{"cluster.join=" + c.ip(1) + ":9093"}
		c.Start(3)
		c.Recover(4)
		c.Start(4)
		c.AwaitReady(3, 4)
	})
}

// A controller cannot connect to a broker, but notices its end long before the session expires.
func TestDedicatedControllersFenceBrokers(t *testing.T) {
	for how, limit := range map[Crash]time.Duration{Kill: 100 * time.Millisecond, PowerFailure: 4 * time.Second} {
		Run(t, dedicated, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3})
			c.Sleep(time.Minute)
			c.Crash(how, 1)
			began := time.Now()
			c.Await(limit, "the partition has a new leader", func(context.Context) error {
				if c.Partitions(2, "t")[0].Leader != 2 {
					return errors.New("it has not")
				}
				return nil
			})
			c.Logf("failover after %v", time.Since(began))
		})
	}
}

func TestDedicatedControllersAreRestored(t *testing.T) {
	for _, moves := range []bool{false, true} {
		Run(t, dedicated, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3})
			c.Write("t", 3)
			var backups []func()
			for _, id := range c.Nodes() {
				backups = append(backups, c.coldBackup(id))
			}
			c.Write("t", 2)
			c.putBack(backups...)
			for _, id := range c.Nodes() {
				if moves {
					c.ChangeAddress(id)
				}
			}
			c.mustRestore(FirstController+1, broker.RecoveryOptions{})
			c.startApart(c.Nodes()...)
			c.expectRecords(map[string]int{"t": 3})
		})
	}
}

// As in the manual, the standbys get no --nodes.
func TestDedicatedControllersAreRehearsed(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		twin := cloneHosts(c, c.Nodes()...)
		twin.clients, twin.tls, twin.written, twin.forbidden = c.clients, c.tls, map[string][]*kgo.Record{}, c.addresses(c.Nodes()...)
		twin.seeds.Store(new(twin.addresses(twin.Brokers()...)))
		defer twin.Stop(twin.Nodes()...)
		o := broker.RecoveryOptions{NewCluster: true, Nodes: twin.addresses(twin.Nodes(FirstController)...)}
		for range 2 { // as after an interruption
			twin.mustRestore(FirstController, o)
		}
		twin.Start(twin.Nodes()...)
		twin.expectRecords(map[string]int{"t": 3})
		c.expectRecords(map[string]int{"t": 3})
	})
}

// Copies of brokers whose configuration still has the original controllers leave those alone.
func TestRehearsalNamesTheMissingAddress(t *testing.T) {
	Run(t, Options{Controllers: 1, Nodes: 1}, func(c *Cluster) {
		c.AllowFailedLogins()
		twin := cloneHosts(c, c.Nodes()...)
		twin.forbidden = c.addresses(c.Nodes()...)
		twin.options.Set = []string{"controller.quorum.bootstrap.servers=" + c.addresses(FirstController)[0]}
		twin.expectRejection(FirstController, broker.RecoveryOptions{NewCluster: true, Nodes: twin.addresses(1)},
			"add --nodes "+twin.addresses(FirstController)[0])
		if c.Logged("password") > 0 {
			c.Errorf("the log blames a password")
		}
	})
}

func TestDedicatedControllersLoseTheirQuorum(t *testing.T) {
	Run(t, dedicated, func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2, 3})
		c.Write("t", 3)
		c.Crash(PowerFailure, c.Controllers()...)
		c.Wipe(FirstController)
		c.Wipe(FirstController + 1)
		c.Sleep(20 * time.Second)
		c.Recover(FirstController + 2)
		c.startApart(FirstController+2, FirstController+1, FirstController)
		c.expectRecords(map[string]int{"t": 3})
	})
}

// The metadata of a backup has the nodes' earlier password. Both remedies of the error work.
func TestBackupPredatesPassword(t *testing.T) {
	login := func(user, password string) []string {
		return []string{fmt.Sprintf("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config="+
			"org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", user, password)}
	}
	setPassword := func(c *Cluster, password string) {
		admin := kadm.NewClient(c.newClient())
		defer admin.Close()
		result, err := admin.AlterUserSCRAMs(c.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
		c.Must(errors.Join(err, result.Error()))
		c.Sleep(time.Second)
	}
	for advice, remedy := range map[string][]string{
		"the password from the time of the backup": login(user, password),
		"a new user name":                          login("rescue", "other"),
	} {
		Run(t, Options{Secure: true}, func(c *Cluster) {
			c.CreateTopic("t", []int32{1, 2, 3})
			c.Write("t", 3)
			setPassword(c, password)
			backups := []func(){c.coldBackup(1), c.coldBackup(2), c.coldBackup(3)}
			setPassword(c, "changed")
			c.putBack(backups...)
			c.options.Set = login(user, "changed")
			requests := func() int { return c.Logged("reject this node's password") + c.Logged("also change it") }
			before := requests() // until they stopped, the nodes did have an outdated password
			c.expectRejection(1, broker.RecoveryOptions{}, advice)
			if requests() > before {
				c.Errorf("the log asks for the password that is already configured")
			}
			c.options.Set = remedy
			c.mustRestore(1, broker.RecoveryOptions{})
			c.Start(1, 2, 3)
			c.expectRecords(map[string]int{"t": 3})
		})
	}
}
