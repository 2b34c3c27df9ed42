package coordinators

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
	"weir/broker/internal/coordinator/txn"
	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/internal/net/peer"
	"weir/protocol"
)

// txnTopic holds the state of the transaction coordinator.
const txnTopic = "__transaction_state"

// Txns runs the transaction coordinator, and sends the requests of its machines to other brokers.
// It implements api.Txns and api.TxnVerifier.
type Txns struct {
	*coordinator.Runtime[*txn.Machine]
	leadership leadership
	api        *api.Server
	config     atomic.Pointer[txn.Config]
	image      atomic.Pointer[controller.Image]

	// writeLocal writes markers into this broker's own partitions.
	writeLocal func(q *kmsg.WriteTxnMarkersRequest, done func(*kmsg.WriteTxnMarkersResponse))
	// Connections to other brokers, for markers and for verifications. A marker has to wait for
	// replicas, so markers and verifications have separate connections.
	markers, verifications *peer.Pool

	retryPause, retryTimeout time.Duration // for verifications that get CONCURRENT_TRANSACTIONS

	updates updates
}

// NewTxns returns a transaction coordinator. It has no partitions until Apply is subscribed to the
// metadata. Disconnect closes the pools.
func NewTxns(c Config, markers, verifications *peer.Pool) *Txns {
	x := &Txns{
		leadership: leadership{
			topic:    txnTopic,
			nodeID:   c.NodeID,
			settings: c.Settings,
			log: &topicLog{
				replicas:  c.Replicas,
				loadBytes: c.loadBytes("transaction.state.log.load.buffer.size"),
			},
		},
		api:           c.API,
		writeLocal:    c.API.WriteMarkers,
		markers:       markers,
		verifications: verifications,
		retryPause:    c.Settings.Duration("add.partitions.to.txn.retry.backoff.ms"),
		retryTimeout: min(c.Settings.Duration("add.partitions.to.txn.retry.backoff.max.ms"),
			c.Settings.Duration("request.timeout.ms")),
	}
	img := controller.NewImage()
	x.image.Store(img)
	x.config.Store(x.machineConfig(img))
	x.Runtime = coordinator.New(coordinator.Config[*txn.Machine]{
		New: func(n, epoch int32) *txn.Machine {
			m := txn.New(x.config.Load(), x, epoch)
			m.SetLosses(x.lossesOf(n, c.Log))
			return m
		},
		Log:     x.leadership.log,
		Changed: x.updateMachine,
		Send:    x.sendRequest,
		Refuse:  x.checkReplicas,
		Logger:  c.Log.With("topic", txnTopic),
		Now:     c.Now,
		Timeout: c.Settings.Duration("request.timeout.ms"),
	})
	x.leadership.runtime = x.Runtime
	c.Replicas.WatchRepairs(x.leadership.noteRepair)
	x.updates.updateAll = x.updateMachines
	return x
}

// checkReplicas returns an error if records cannot be committed now, because fewer replicas are in
// sync than min.insync.replicas. As in Kafka, the client gets COORDINATOR_NOT_AVAILABLE at once,
// and tries again.
func (x *Txns) checkReplicas(partitionID int32) error {
	log := x.leadership.log
	code, _ := log.replicas.CheckAppend(log.idOf(partitionID), -1)
	if code == protocol.NotEnoughReplicas {
		return code
	}
	return nil
}

// Disconnect ends the requests to other brokers. Operations that wait for their responses fail.
func (x *Txns) Disconnect() {
	x.markers.Close()
	x.verifications.Close()
}

// Stop ends the coordinator, after the last image was published.
func (x *Txns) Stop() {
	x.Close()
	x.updates.finished.Wait()
}

// Apply handles a new metadata image. It is a raft.Subscriber.
func (x *Txns) Apply(_, img *controller.Image, d *controller.Delta) {
	x.image.Store(img)
	for _, id := range d.Brokers {
		if r := img.Broker(id); r == nil || r.Fenced {
			x.markers.Forget(id) // other brokers lead its partitions now
			x.verifications.Forget(id)
		}
	}
	settings := x.leadership.applyImage(img, d) || d.Features
	if c := x.config.Load(); c != nil && c.RecoveredProducerID != img.RecoveredProducerID() {
		settings = true
	}
	if settings {
		x.config.Store(x.machineConfig(img))
	}
	if settings || len(d.Topics) > 0 || len(d.Deleted) > 0 {
		x.updates.request()
	}
}

// machineConfig reads the settings of the machines.
func (x *Txns) machineConfig(img *controller.Image) *txn.Config {
	s := x.leadership.settings
	c := &txn.Config{
		MaxTimeoutMs:      int32(s.Int("transaction.max.timeout.ms")),
		AbortCheckMs:      s.Int64("transaction.abort.timed.out.transaction.cleanup.interval.ms"),
		ExpirationMs:      s.Int64("transactional.id.expiration.ms"),
		ExpirationCheckMs: s.Int64("transaction.remove.expired.transaction.cleanup.interval.ms"),
		Version:           img.Feature(controller.TransactionVersion),

		RecoveredProducerID: img.RecoveredProducerID(),
	}
	if t := x.leadership.log.topic.Load(); t != nil {
		c.MaxRecordBytes = max(1, t.maxBytes-batchAndRecordBytes)
	}
	return c
}

// batchAndRecordBytes is the size of a batch of one record without its key and value, as the
// runtime counts it: 61 and 23.
const batchAndRecordBytes = 84

// updateMachines is a round of updates.
func (x *Txns) updateMachines() {
	cfg := x.config.Load()
	x.DoAll(func(m *txn.Machine, now int64, _ coordinator.Token) coordinator.Effects {
		return m.SetConfig(now, cfg)
	})
	x.DoAll(x.passMetadata)
}

func (x *Txns) passMetadata(m *txn.Machine, now int64, _ coordinator.Token) coordinator.Effects {
	return m.MetadataChanged(now, x)
}

// updateMachine passes the newest metadata and settings to one machine after its load.
func (x *Txns) updateMachine(m *txn.Machine, now int64, t coordinator.Token) coordinator.Effects {
	m.SetConfig(now, x.config.Load()) // it has no effects
	return x.passMetadata(m, now, t)
}

// idsPerRequest is the number of producer ids that a machine gets at a time. All machines of a
// broker take ids from the same block.
const idsPerRequest = 100

// sendRequest sends a request for a machine. Markers for this broker are in the logs when it
// returns.
func (x *Txns) sendRequest(q coordinator.Send, answered func(answer any, err error)) {
	switch r := q.Request.(type) {
	case txn.AllocateIDs:
		go x.allocateIDs(answered)
	case *kmsg.WriteTxnMarkersRequest:
		if q.Node == x.leadership.nodeID {
			x.writeLocal(r, func(resp *kmsg.WriteTxnMarkersResponse) { answered(resp, nil) })
			return
		}
		go func() { // it ends when the pool is closed
			resp, err := x.markers.Request(context.Background(), q.Node, r)
			if err != nil {
				x.api.Log.Debug("cannot write transaction markers", "broker", q.Node, "error", err.Error())
			}
			answered(resp, err)
		}()
	default:
		answered(nil, fmt.Errorf("the transaction coordinator does not send a %T", r))
	}
}

func (x *Txns) allocateIDs(answered func(answer any, err error)) {
	first, count, err := x.api.ProducerIDs(idsPerRequest)
	answered(txn.IDs{First: first, Count: count}, err)
}

// Leader implements txn.Metadata. It uses the newest image, so that a new topic, which a client may
// already know, does not seem to be deleted.
func (x *Txns) Leader(topic string, partition int32) (node int32, ok bool) {
	p := x.image.Load().Topic(topic).Partition(partition)
	if p == nil {
		return -1, false
	}
	return p.Leader, true
}
