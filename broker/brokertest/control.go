package brokertest

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"weir/broker/control"
	"weir/broker/control/controlcodec"
	"weir/broker/fault"
)

// The types of the control API, which docs/reference/control.md describes.
type (
	// Topic is a topic to create.
	Topic = control.Topic
	// NewRecord is a record to write.
	NewRecord = control.NewRecord
	// Record is a record that was read.
	Record = control.Record
	// Header is a header of a record.
	Header = control.Header
	// Query selects the records to read.
	Query = control.Query
	// Rewinding says which offsets of a group go back, and where.
	Rewinding = control.Rewinding
	// Fault selects requests, and says what happens to them.
	Fault = fault.Spec
)

// AllBrokers stands for all brokers in [Controller.Stop] and [Controller.Start].
const AllBrokers int32 = -1

// Controller calls the control API for one test. An error fails the test and ends its goroutine, so
// call the methods on that goroutine. An operation waits for up to 30 seconds.
type Controller struct {
	// API has all operations, with contexts and errors.
	API *control.Control

	t testing.TB
}

// Control returns the Controller of a broker from [Start], or of a cluster from [StartCluster].
func Control(t testing.TB, brokers interface{ Control() *control.Control }) *Controller {
	t.Helper()
	if brokers.Control() == nil {
		t.Fatal("brokertest: Control needs control.enable=true")
	}
	summarizeOnFailure(t, brokers.Control())
	brokers.Control().UseCodec(controlcodec.Open)
	return &Controller{API: brokers.Control(), t: t}
}

func (c *Controller) do(operation func(context.Context) error) {
	c.t.Helper()
	// The context of a test has ended when t.Cleanup calls a method.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.t.Context()), control.DefaultTimeout)
	defer cancel()
	if err := operation(ctx); err != nil {
		c.t.Fatalf("brokertest: %v", err)
	}
}

// URL serves the API over HTTP until the test ends, and returns its control_url. If the brokers run
// on a [Network], the server does too.
func (c *Controller) URL() string {
	c.t.Helper()
	l, err := listenBeside(c.API)
	if err != nil {
		c.t.Fatalf("brokertest: cannot serve the control API: %v", err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: c.API}}
	server.Start()
	c.t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
	})
	return server.URL + c.API.Path()
}

// CreateTopic creates a topic.
func (c *Controller) CreateTopic(topic Topic) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.CreateTopic(ctx, topic) })
}

// Produce writes records. Keys choose partitions as in franz-go and Java. Plain text for a topic
// with a schema logs a warning, and so does a topic whose keys fit another partitioner. There, a tombstone or
// a write to a compacted topic fails the test: set its Partition, or pass a partitioner to API.Write.
func (c *Controller) Produce(topic string, records ...NewRecord) (written []control.Written) {
	c.t.Helper()
	c.do(func(ctx context.Context) (err error) {
		c.warn(c.API.SchemaWarnings(ctx, topic, records))
		c.warn(c.API.PartitionerWarnings(ctx, topic, "", records))
		written, err = c.API.Write(ctx, topic, "", records)
		return err
	})
	return written
}

// ProduceReadable writes records such as {"key": "17", "value": {"amount": 12.5}}. It encodes values with
// the topic's schema, and keys if they have one. The broker needs schema.registry.url.
func (c *Controller) ProduceReadable(topic string, records ...string) []control.Written {
	c.t.Helper()
	w := control.Writing{Topic: topic, Form: "readable"}
	for _, r := range records {
		w.Records = append(w.Records, json.RawMessage(r))
	}
	var result control.WriteResult
	c.do(func(ctx context.Context) (err error) {
		result, err = c.API.WriteJSON(ctx, w)
		return err
	})
	c.warn(result.Warnings)
	return result.Records
}

func (c *Controller) warn(warnings []string) {
	c.t.Helper()
	for _, text := range warnings {
		c.t.Logf("brokertest: warning: %s", text)
	}
}

// Records returns the committed records of a topic, by partition and offset.
func (c *Controller) Records(topic string) []Record {
	c.t.Helper()
	return c.Read(Query{Topic: topic})
}

// Read is Records with options, such as a number of records to wait for.
func (c *Controller) Read(q Query) (records []Record) {
	c.t.Helper()
	c.do(func(ctx context.Context) (err error) {
		records, err = c.API.Read(ctx, q)
		return err
	})
	return records
}

// Clean runs retention and compaction on a topic now.
func (c *Controller) Clean(topic string) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Clean(ctx, topic) })
}

// WaitPositions waits until a group will deliver all records that are written from then on.
func (c *Controller) WaitPositions(group string) *control.Group {
	c.t.Helper()
	return c.WaitPositionsIn(group)
}

// WaitPositionsIn is WaitPositions for exactly these topics, if there are any.
func (c *Controller) WaitPositionsIn(group string, topics ...string) (g *control.Group) {
	c.t.Helper()
	c.do(func(ctx context.Context) (err error) {
		g, err = c.API.WaitPositionsIn(ctx, group, 1, topics...)
		return err
	})
	return g
}

// WaitCaughtUp waits until a group has committed all records of its topics.
func (c *Controller) WaitCaughtUp(group string) *control.Group {
	c.t.Helper()
	return c.WaitCaughtUpIn(group)
}

// WaitCaughtUpIn is WaitCaughtUp for exactly these topics, if there are any.
func (c *Controller) WaitCaughtUpIn(group string, topics ...string) (g *control.Group) {
	c.t.Helper()
	c.do(func(ctx context.Context) (err error) {
		g, err = c.API.WaitCaughtUpIn(ctx, group, 0, topics...)
		return err
	})
	c.showHint(g.Hint)
	return g
}

// Rebalance makes the members of a group join again.
func (c *Controller) Rebalance(group string) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Rebalance(ctx, group) })
}

// Evict removes the members with a member id, instance id or client id, or all members for "".
func (c *Controller) Evict(group, member string) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Evict(ctx, group, member) })
}

// Rewind sets the offsets of a group back, so that its records are delivered again.
func (c *Controller) Rewind(r Rewinding) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Rewind(ctx, r) })
}

// Stop stops a broker, or [AllBrokers].
func (c *Controller) Stop(broker int32) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Stop(ctx, oneOrAll(broker), false) })
}

// Crash is Stop without a controlled shutdown.
func (c *Controller) Crash(broker int32) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Stop(ctx, oneOrAll(broker), true) })
}

// Start starts a stopped broker, or [AllBrokers], with the same ports and data.
func (c *Controller) Start(broker int32) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Start(ctx, oneOrAll(broker)) })
}

func oneOrAll(broker int32) *int32 {
	if broker == AllBrokers {
		return nil
	}
	return &broker
}

// MoveLeader makes a broker the leader of a partition.
func (c *Controller) MoveLeader(topic string, partition, broker int32) {
	c.t.Helper()
	c.do(func(ctx context.Context) error {
		_, err := c.API.MoveLeader(ctx, topic, partition, &broker)
		return err
	})
}

// FenceProducer fences a transactional producer, and aborts its open transaction.
func (c *Controller) FenceProducer(transactionalID string) {
	c.t.Helper()
	c.do(func(ctx context.Context) error { return c.API.Fence(ctx, transactionalID) })
}

// Injected is a fault that was added.
type Injected struct {
	// Optional keeps the test from failing if the fault never fires.
	Optional bool

	c  *Controller
	id int64
}

// Inject adds a fault until the test ends. The test fails if the fault has not fired by then,
// unless it only counts.
func (c *Controller) Inject(f Fault) *Injected {
	c.t.Helper()
	added, err := c.API.AddFault(f)
	if err != nil {
		c.t.Fatalf("brokertest: %v", err)
	}
	x := &Injected{Optional: f.Count, c: c, id: added.ID}
	c.t.Cleanup(func() {
		if s, err := c.API.RemoveFault(x.id); err == nil && s.Hits == 0 && !x.Optional && !c.t.Skipped() {
			c.t.Errorf("brokertest: a fault never fired; if that is expected, set Optional: %s", s.Description)
		}
	})
	return x
}

// Hits returns how many requests the fault has hit.
func (x *Injected) Hits() int {
	x.c.t.Helper()
	return x.Wait(0)
}

// Wait waits until the fault has at least so many hits, and returns their number.
func (x *Injected) Wait(hits int) int {
	x.c.t.Helper()
	x.c.do(func(ctx context.Context) error {
		s, err := x.c.API.WaitFault(ctx, x.id, hits)
		hits = s.Hits
		return err
	})
	return hits
}

// Remove removes the fault before the test ends.
func (x *Injected) Remove() {
	x.c.t.Helper()
	x.c.do(func(context.Context) error {
		_, err := x.c.API.RemoveFault(x.id)
		return err
	})
}
