//go:build synctests

package virtual

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/controller/raft"
	"weir/internal/report/findings"
	"weir/internal/report/status"
	"weir/internal/report/tagged"
	"weir/internal/sys/direntry"
	"weir/protocol"
)

// In these stories, transactional producers keep running while containers are recreated.

func recreatable() Options {
	return inImage(Options{Controllers: 1, Layout: staticVoters}, loneCoordinators.Set...)
}

// storedMetadata returns the metadata on a node's disk.
func (c *Cluster) storedMetadata(id int32) *controller.Image {
	stored, err := raft.ReadCopy(filepath.Join(c.logDirs(id)[0], direntry.Metadata), true)
	c.Must(err)
	img, err := stored.Image()
	c.Must(err)
	return img
}

// lastRecovery returns what makes the schema registry skip ids.
func (c *Cluster) lastRecovery() protocol.LastRecovery {
	q := kmsg.NewPtrDescribeClusterRequest()
	q.UnknownTags.Set(protocol.RecoveryTag, nil)
	resp, err := q.RequestWith(c.Context(), c.Client())
	c.Must(err)
	last, err := tagged.JSON[protocol.LastRecovery](&resp.UnknownTags, protocol.RecoveryTag)
	c.Must(err)
	return *last
}

// openTransfer has a transaction open in debits on broker 1, and credits on broker 2. Its coordinator is on broker 3.
// The earlier transactions are too close to it for their times to tell them apart.
func (c *Cluster) openTransfer(version int) *kgo.Client {
	c.CreateTopic("debits", []int32{1})
	c.CreateTopic("credits", []int32{2})
	p := c.Client(kgo.TransactionalID("bank"), kgo.MaxVersions(transactionVersions[version]), kgo.TransactionTimeout(10*time.Minute))
	_, _, err := p.ProducerID(c.Context())
	c.Must(err)
	c.movePartition("__transaction_state", 0, 3)
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit, kgo.TryCommit} {
		c.Must(c.beginTransfer(p, "earlier", "debits"))
		c.Must(p.EndTransaction(c.Context(), end))
	}
	c.Must(c.beginTransfer(p, "transfer", "debits", "credits"))
	return p
}

func (c *Cluster) beginTransfer(p *kgo.Client, value string, topics ...string) error {
	err := p.BeginTransaction()
	for i := 0; i < len(topics) && err == nil; i++ {
		err = p.ProduceSync(c.Context(), &kgo.Record{Topic: topics[i], Value: []byte(value)}).FirstErr()
	}
	return err
}

// commitTransfer expects that the commit succeeds and both records are visible, or that it fails and none is.
func (c *Cluster) commitTransfer(p *kgo.Client, mustSucceed bool) {
	if err := p.EndTransaction(c.Context(), kgo.TryCommit); (err == nil) != mustSucceed {
		c.Errorf("the commit returns %v", err)
	}
	c.awaitStableEnds("debits", "credits")
	for _, topic := range []string{"debits", "credits"} {
		if got := c.committedValues(topic); slices.Contains(got, "transfer") != mustSucceed {
			c.Errorf("consumers of %s get %q", topic, got)
		}
	}
}

func TestRecreationKeepsTransactionsAtomic(t *testing.T) {
	const unrelated = 4
	for name, s := range map[string]struct {
		emptied []int32
		commits bool
	}{
		"the controller":                       {[]int32{FirstController}, true},
		"it and an unrelated partition":        {[]int32{FirstController, unrelated}, true},
		"it and a partition of the transfer":   {[]int32{FirstController, 2}, false},
		"it and the coordinator":               {[]int32{FirstController, 3}, false},
		"only a partition of the transfer":     {[]int32{2}, false},
		"only an unrelated partition's broker": {[]int32{unrelated}, true},
	} {
		for version := range transactionVersions {
			t.Run(fmt.Sprint(name, "/version ", version), func(t *testing.T) {
				o := recreatable()
				o.Nodes = unrelated
				Run(t, o, func(c *Cluster) {
					c.CreateTopic("unrelated", []int32{unrelated})
					p := c.openTransfer(version)
					c.recreate(othersRun, s.emptied...)
					c.AwaitInSync()
					c.Sleep(time.Minute)
					c.commitTransfer(p, s.commits)
					if slices.Contains(s.emptied, 2) {
						c.expectLogged("aborted an open transaction and fenced its producer")
					}
				})
			})
		}
	}
}

// The coordinator's remaining replica ends with a commit, so the next one looks like a retry.
func TestShorterCoordinatorRejectsForgottenTransaction(t *testing.T) {
	for _, emptied := range [][]int32{{3}, {3, FirstController}} {
		t.Run(fmt.Sprint(emptied), func(t *testing.T) {
			Run(t, recreatable(), func(c *Cluster) {
				p := c.openTransfer(1)
				c.movePartition("__transaction_state", 0, 3, 2)
				c.Must(p.EndTransaction(c.Context(), kgo.TryCommit))
				c.Sleep(time.Second)
				c.Stop(2)
				c.Must(c.beginTransfer(p, "forgotten", "debits"))
				c.recreate(othersRun, emptied...)
				c.AwaitInSync()
				c.awaitStableEnds("debits")
				if err := p.EndTransaction(c.Context(), kgo.TryCommit); err == nil {
					c.Errorf("the commit succeeds, and consumers get %q", c.committedValues("debits"))
				}
			})
		})
	}
}

// The coordinator's remaining replica ends with a commit whose markers are being written. In fact, they were written.
func TestShorterCoordinatorCommitsNoLaterTransaction(t *testing.T) {
	o := recreatable()
	o.Nodes = 4
	Run(t, o, func(c *Cluster) {
		p := c.openTransfer(1)
		c.movePartition("__transaction_state", 0, 3, 4)
		c.Stop(1)
		c.Must(p.EndTransaction(c.Context(), kgo.TryCommit))
		c.Stop(4)
		c.Start(1)
		c.Must(c.beginTransfer(p, "forgotten", "debits"))
		c.BlockDials(1, 4) // so that a marker would come before the partition's inquiry
		c.recreate(othersRun, 3)
		c.Heal()
		c.AwaitInSync()
		c.awaitStableEnds("debits")
		if got := c.committedValues("debits"); slices.Contains(got, "forgotten") || !slices.Contains(got, "transfer") {
			c.Errorf("consumers get %q", got)
		}
	})
}

func TestTransactionAddsPartitionAfterItsLoss(t *testing.T) {
	Run(t, recreatable(), func(c *Cluster) {
		p := c.openTransfer(1)
		c.Must(p.EndTransaction(c.Context(), kgo.TryAbort))
		c.CreateTopic("later", []int32{2})
		c.Must(c.beginTransfer(p, "kept", "debits"))
		c.recreate(othersRun, 2)
		c.Must(p.ProduceSync(c.Context(), &kgo.Record{Topic: "later"}).FirstErr())
		c.Stop(3)
		c.Start(3)
		c.Must(p.EndTransaction(c.Context(), kgo.TryCommit))
	})
}

// The partition's remaining replica lacks an abort marker. The next transaction must not become part of the aborted one.
func TestLostMarkerHoldsTheNextTransaction(t *testing.T) {
	Run(t, recreatable(), func(c *Cluster) {
		c.CreateTopic("t", []int32{1, 2})
		p := c.Client(kgo.TransactionalID("x"), kgo.MaxVersions(transactionVersions[1]), kgo.TransactionTimeout(10*time.Minute))
		c.Must(c.beginTransfer(p, "aborted", "t"))
		c.movePartition("__transaction_state", 0, 3)
		c.Stop(2)
		c.Must(p.EndTransaction(c.Context(), kgo.TryAbort))
		c.Sleep(time.Second)
		c.Stop(1)
		c.Cut(3, 1, 2) // the partition cannot ask for the outcome
		c.Wipe(1)
		c.Start(1, 2)
		c.Sleep(30 * time.Second)
		result := make(chan error, 1)
		go func() {
			err := c.beginTransfer(p, "committed", "t")
			if err == nil {
				err = p.EndTransaction(c.Context(), kgo.TryCommit)
			}
			result <- err
		}()
		c.Sleep(10 * time.Second)
		c.Heal()
		c.Must(<-result)
		c.awaitStableEnds("t")
		if got := c.committedValues("t"); !slices.Equal(got, []string{"committed"}) {
			c.Errorf("consumers get %q", got)
		}
	})
}

// A cluster that has followed another one aborts the transactions of earlier leader epochs, as which a recovery's skip counts.
func TestRecoveriesAfterFollowingKeepOwnTransactions(t *testing.T) {
	Run(t, recreatable(), func(c *Cluster) {
		q := kmsg.NewPtrUpdateFeaturesRequest()
		q.FeatureUpdates = []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: controller.FollowVersion, MaxVersionLevel: 1, UpgradeType: 1}}
		resp, err := q.RequestWith(c.Context(), c.Client())
		c.Must(err)
		c.Must(kerr.ErrorForCode(resp.ErrorCode))
		p := c.openTransfer(1)
		for range 2 {
			c.recreate(othersRun, FirstController)
			c.AwaitInSync()
		}
		c.commitTransfer(p, true)
	})
}

func TestRecoveryWithoutLossOnlyReplacesVoters(t *testing.T) {
	for name, s := range map[string]struct {
		options Options
		order   order
		emptied []int32
	}{
		"down and up":          {Options{Nodes: 2, Controllers: 1, Layout: staticVoters}, together, []int32{FirstController}},
		"the controller first": {Options{Nodes: 2, Controllers: 1, Layout: staticVoters}, emptyFirst, []int32{FirstController}},
		"two of three":         {Options{Layout: staticVoters}, othersRun, []int32{2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, inImage(s.options, fixedClusterID), func(c *Cluster) {
				c.CreateTopic("t", c.Brokers(), c.Brokers())
				c.Write("t", 3)
				var epoch int32
				var producerID int64
				for range 3 {
					c.recreate(s.order, s.emptied...)
					c.AwaitInSync()
					img := c.storedMetadata(1)
					for r := range img.Configs() {
						if r.Type == controller.RecoveryConfig {
							c.Errorf("the metadata has %v", img.Config(r.Type, r.Name))
						}
					}
					if next := img.Topic("t").Partition(0).LeaderEpoch; next < epoch+1_000_000 || img.RecoveredProducerID() <= producerID {
						c.Errorf("the leader epoch is %d after %d, and producer ids begin at %d after %d", next, epoch, img.RecoveredProducerID(), producerID)
					}
					epoch, producerID = img.Topic("t").Partition(0).LeaderEpoch-1000, img.RecoveredProducerID()
				}
				if last := c.lastRecovery(); last != (protocol.LastRecovery{}) {
					c.Errorf("the registry learns of the recovery %v", last)
				}
				all := status.LostDataFindings(c.Status(1), time.Now())
				if len(all) != 1 || all[0].Name != findings.AutomaticRecovery || all[0].Severity != findings.Notice {
					c.Errorf("the findings are %+v", all)
				}
				for _, text := range []string{"level=ERROR", "records may be lost"} {
					if c.Logged(text) > 0 {
						c.Errorf("a node has logged %q", text)
					}
				}
				c.Check()
			})
		})
	}
}

// The survivor's metadata has it in all ISRs, because it was absent while the others continued without it.
func TestOutdatedSurvivorProvesNoCompleteReplica(t *testing.T) {
	t.Run("killed", func(t *testing.T) { recoverFromOutdatedSurvivor(t, func(c *Cluster) { c.Crash(Kill, 1) }) })
	t.Run("cut off", func(t *testing.T) {
		recoverFromOutdatedSurvivor(t, func(c *Cluster) { c.Cut(1, 2, 3, Clients); c.Sleep(time.Minute) })
	})
}

func recoverFromOutdatedSurvivor(t *testing.T, removeSurvivor func(*Cluster)) {
	Run(t, inImage(Options{Layout: staticVoters}, "transaction.state.log.min.isr=1"), func(c *Cluster) {
		c.CreateTopic("t", c.Brokers())
		p := c.Client(kgo.TransactionalID("x"), kgo.MaxVersions(transactionVersions[1]), kgo.TransactionTimeout(10*time.Minute))
		c.Must(c.beginTransfer(p, "aborted", "t"))
		c.AwaitInSync()
		removeSurvivor(c)
		c.Must(p.EndTransaction(c.Context(), kgo.TryAbort))
		c.Must(c.beginTransfer(p, "lost", "t"))
		c.Stop(2, 3)
		c.Heal()
		c.recreate(othersRun, 2, 3)
		c.AwaitInSync()
		if r := c.Status(1).AutomaticRecovery; r.OnlyVoters || r.Partitions == 0 || c.lastRecovery().ID == 0 {
			c.Errorf("the recovery is %+v, and %v for the registry", r, c.lastRecovery())
		}
		err := p.EndTransaction(c.Context(), kgo.TryCommit)
		c.awaitStableEnds("t")
		if got := c.committedValues("t"); err == nil || len(got) > 0 {
			c.Errorf("the commit returns %v, and consumers get %q", err, got)
		}

		c.recreate(othersRun, 2, 3)
		c.AwaitInSync()
		all := status.LostDataFindings(c.Status(1), time.Now())
		if len(all) != 2 || all[0].Severity != findings.Notice || all[1].Severity != findings.Warning {
			c.Errorf("after a further recovery without a loss, the findings are %+v", all)
		}
	})
}
