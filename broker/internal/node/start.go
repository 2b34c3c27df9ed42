package node

import (
	"cmp"
	"context"
	"errors"

	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/node/dirguard"
	"weir/controller"
)

// startup is the state of a node's start. Its methods are the phases, in their order.
type startup struct {
	*Node
	unlimited    context.Context // ends with the caller's, or with a fault
	limited      context.Context // also ends with the registration timeout
	endTimeout   context.CancelFunc
	discovered   *bootstrap.Founding
	hasOthers    bool                // see askForKafkaData
	firstRecords []controller.Record // of a cluster that this node bootstraps; nil for the default ones
}

// Start starts a node and returns when it serves clients. ctx only limits the start.
func Start(ctx context.Context, cfg Config) (_ *Node, err error) {
	unlimited, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	s := &startup{Node: newNode(cfg), unlimited: unlimited, endTimeout: func() {}}
	s.storage.starts, s.cluster.abortStart = true, abort
	s.storage.guard.Watch()
	defer context.AfterFunc(s.failed, func() {
		if err := s.Fault(); errors.Is(err, dirguard.ErrReplaced) { // a start can wait for other nodes without a limit
			abort(err)
		}
	})()
	defer func() {
		s.endTimeout()
		if err != nil {
			s.fail(err)
			_ = s.stop() // the start's error says more
			err = cmp.Or(s.storage.guard.Err(), err)
		}
	}()
	if err := s.inspect(); err != nil {
		return nil, err
	}
	s.restartTimeout()
	for _, phase := range []func() error{s.discover, s.openLogs, s.openSource, s.loadMetadata, s.register, s.complete, s.serve} {
		if err := phase(); err != nil {
			return nil, s.cluster.lineage.Explain(ctx, s.cluster.explain(err))
		}
	}
	return s.Node, nil
}

func (s *startup) restartTimeout() {
	s.endTimeout()
	s.limited, s.endTimeout = s.cluster.limitRegistration(s.unlimited)
}

// inspect comes first, so that a wrong config or directory stops the node before a cluster learns of it. The
// listeners open this early because the nodes of a new cluster ask each other what they have. Clients wait.
func (s *startup) inspect() error {
	if err := s.initial.readFixtures(s.settings, s.cfg.Now(), s.log); err != nil {
		return err
	}
	if err := s.openPorts(s.unlimited); err != nil {
		return err
	}
	if err := s.storage.dirs.CheckRollback(); err != nil {
		return err
	}
	s.cfg.Peers.addAddress(s.settings.String("node.id"), s.cluster.calls.Address())
	return nil
}

// discover finds the node's cluster, or decides to bootstrap one. It precedes openLogs, which writes the
// node id and the cluster id into new directories.
func (s *startup) discover() (err error) {
	if s.discovered, err = s.cluster.discover(s.limited); err != nil {
		return s.cluster.explainLostMetadata(err)
	}
	s.cluster.registerInZooKeeper()
	return nil
}

// openLogs locks the directories, which the following phases write to.
func (s *startup) openLogs() error {
	if err := s.storage.openReplicas(s.cluster.storageHooks(s.serving.server.CloseConnections)); err != nil {
		return err
	}
	s.storage.beginBucketCheck()
	if err := s.cluster.recoverAsSurvivor(); err != nil {
		return err
	}
	return s.cluster.emptied.recover()
}

// openSource precedes the metadata, because a node with metadata has no first start any more: whatever
// that start still has to do must be on disk by then.
func (s *startup) openSource() (err error) {
	if err := s.askForKafkaData(); err != nil {
		return err
	}
	if s.storage.source, err = s.storage.chooseSource(s.discovered.How); err != nil {
		return err
	}
	return s.storage.source.open(s)
}

// loadMetadata starts the quorum, and waits for the cluster's metadata, which all later phases read.
func (s *startup) loadMetadata() error {
	return s.cluster.startMetadata(s.limited, s.discovered, s.firstRecords, clusterHooks{
		addresses:   boundAddresses(s.serving.listeners, s.cluster.calls.Listener()),
		setOutdated: s.serving.server.SetOutdated,
		report:      s.nodeReport,
		findings:    s.serving.exchangeFacts,
		outcomes:    s.serving.findOutcomes,
	})
}

// register makes the broker a leader or follower of its partitions. That raises their leader epochs, and
// keepMarks replaces the marks, so both follow the checks that look for a rollback in this evidence.
func (s *startup) register() error {
	if s.settings.HasRole("broker") {
		if err := s.storage.awaitBucketCheck(s.limited); err != nil {
			return err
		}
		if err := s.cluster.registration.Start(s.limited); err != nil {
			return err
		}
		s.cluster.reportOtherFolders(s.limited)
	} else if err := s.cluster.recordStorage(s.limited, s.cluster.raft.Image()); err != nil {
		return err
	}
	s.cluster.keepMarks()
	return nil
}

// complete finishes a first start, or an interrupted reset. Records need a registered leader. The coordinators
// start in between: they load what the source has written to their logs, and store the source's offsets.
func (s *startup) complete() error {
	unfinished, err := s.completeMetadata(s.limited)
	if err != nil {
		return err
	}
	if err := s.storage.source.complete(s.limited, s.cluster); err != nil {
		return err
	}
	s.serving.startCoordinators(s.settings.HasRole("broker"))
	if unfinished {
		return s.completeGroups(s.limited)
	}
	return nil
}

// serve comes last, so that no client writes to a cluster that the node may still have to give up.
func (s *startup) serve() error {
	s.cluster.quorum.AwaitVote(s.limited)
	if err := s.cluster.confirmBootstrap(s.limited); err != nil {
		return err
	}
	if err := s.Fault(); err != nil { // such as a rollback that the bucket has proved meanwhile
		return err
	}
	s.storage.dirs.AwaitStamps()
	s.cluster.hasServed.Store(true)
	s.serving.serveClients(s.settings.HasRole("broker"))
	s.storage.tiered.Start()
	s.serving.server.LogLimits()
	return nil
}
