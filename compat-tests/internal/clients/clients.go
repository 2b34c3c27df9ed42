package clients

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	compat "weir/compat-tests"
)

// Target is a cluster or a proxy.
type Target struct {
	Bootstrap      string // host:port, or several with commas
	User, Password string // for SASL/PLAIN, unless User is empty
	CA             string // a PEM file with the authority to trust; empty without TLS
}

// protocol returns the value of security.protocol.
func (to Target) protocol() string {
	transport := "PLAINTEXT"
	if to.CA != "" {
		transport = "SSL"
	}
	if to.User != "" {
		return "SASL_" + transport
	}
	return transport
}

// tls returns the configuration for Go clients, or nil without TLS.
func (to Target) tls(t testing.TB) *tls.Config {
	if to.CA == "" {
		return nil
	}
	text, err := os.ReadFile(to.CA)
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		t.Fatalf("no certificate in %s (error: %v)", to.CA, err)
	}
	return &tls.Config{RootCAs: roots}
}

func (to Target) seeds() []string { return strings.Split(to.Bootstrap, ",") }

// Record is a record whose empty Key or Value stands for null.
type Record struct {
	Key, Value string
	Partition  int32 // Send ignores it: the client's partitioner chooses
	Offset     int64
}

// ErrStopped means that a client's process has exited, so that no later call can succeed.
var ErrStopped = errors.New("the client has stopped")

// library starts the producers and consumers of a row.
type library interface {
	producer(t testing.TB, to Target) (*Producer, error)
	// consumer sets c.commit and c.close, and passes what it receives to c.
	consumer(t testing.TB, to Target, group, topic string, c *Consumer) error
}

// Producer is a running producer. Only one goroutine at a time may use it.
type Producer struct {
	send  func(ctx context.Context, topic string, records []Record) error
	close func() error
}

// Producer starts a producer, which ends with the test. Some libraries connect only in Send.
func (c Client) Producer(t testing.TB, to Target) (*Producer, error) {
	t.Helper()
	p, err := c.producer(t, to)
	if err != nil {
		return nil, err
	}
	p.close = sync.OnceValue(p.close)
	t.Cleanup(func() { _ = p.Close() }) // a test that needs the result calls Close
	return p, nil
}

// Send produces records, and waits for their results. After an error, any of them may have been
// written. If ctx ends first, a driver is killed.
func (p *Producer) Send(ctx context.Context, topic string, records ...Record) error {
	return p.send(ctx, topic, records)
}

// Close closes the producer.
func (p *Producer) Close() error { return p.close() }

// Consumer is a member of a group. Like an application, it polls all the time, not only during Read,
// and continues after an error if the library does. Only one goroutine at a time may use it.
type Consumer struct {
	commit  func(context.Context) error
	close   func() error
	log     func() string // the end of its standard error, for messages
	changed chan struct{} // has a value if the following fields may have changed

	mu      sync.Mutex
	records []Record // received, and not yet returned
	errs    []error  // likewise
	stopped error
}

// Consumer starts a consumer, which ends with the test. It joins its group in the background.
func (c Client) Consumer(t testing.TB, to Target, group, topic string) (*Consumer, error) {
	t.Helper()
	consumer := &Consumer{log: func() string { return "" }, changed: make(chan struct{}, 1)}
	if err := c.consumer(t, to, group, topic, consumer); err != nil {
		return nil, err
	}
	consumer.close = sync.OnceValue(consumer.close)
	t.Cleanup(func() { _ = consumer.Close() }) // a test that needs the result calls Close
	return consumer, nil
}

// Read returns the records and errors that the consumer has received since the last Read. It waits
// until there are at least n records or an error, or until ctx ends. Unless the error is ErrStopped,
// the consumer is still running.
func (c *Consumer) Read(ctx context.Context, n int) ([]Record, error) {
	var records []Record
	for {
		c.mu.Lock()
		records = append(records, c.records...)
		err := errors.Join(append(c.errs, c.stopped)...)
		c.records, c.errs = nil, nil
		c.mu.Unlock()
		if err == nil && len(records) >= n {
			return records, nil
		}
		if err == nil {
			select {
			case <-c.changed:
				continue
			case <-ctx.Done():
				err = ctx.Err()
			}
		}
		return records, fmt.Errorf("after %d of %d records: %w%s", len(records), n, err, c.log())
	}
}

// Log returns the end of the consumer's standard error, to append to a message, or "".
func (c *Consumer) Log() string { return c.log() }

// Commit commits the offsets of all received records, including those that the next Read returns. If
// ctx ends first, a driver is killed.
func (c *Consumer) Commit(ctx context.Context) error { return c.commit(ctx) }

// Close leaves the group. Its result includes the errors that no Read has returned.
func (c *Consumer) Close() error {
	err := c.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	return errors.Join(append(slices.Clone(c.errs), err)...)
}

func (c *Consumer) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

func (c *Consumer) received(r Record) { c.update(func() { c.records = append(c.records, r) }) }
func (c *Consumer) exited(err error)  { c.update(func() { c.stopped = err }) }

// failed keeps an error for Read, unless it repeats one that is still waiting there.
func (c *Consumer) failed(err error) {
	c.update(func() {
		if !slices.ContainsFunc(c.errs, func(e error) bool { return e.Error() == err.Error() }) {
			c.errs = append(c.errs, err)
		}
	})
}

// poll calls a Go client until stop is called, which waits for the last call.
func (c *Consumer) poll(once func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for ctx.Err() == nil {
			if err := once(ctx); err != nil && ctx.Err() == nil {
				c.failed(err)
				time.Sleep(100 * time.Millisecond) // a permanent error would cause a busy loop
			}
		}
	})
	return func() {
		cancel()
		loop.Wait()
	}
}

// Produce sends records with a new producer. Any error fails the test.
func (c Client) Produce(t testing.TB, to Target, topic string, records ...Record) {
	t.Helper()
	p, err := c.Producer(t, to)
	if err == nil {
		err = errors.Join(p.Send(compat.WaitContext(t), topic, records...), p.Close())
	}
	if err != nil {
		t.Fatalf("%s cannot produce to %s: %v", c.Name, topic, err)
	}
}

// Consume joins a group, reads at least n records, commits and leaves. Any error fails the test.
func (c Client) Consume(t testing.TB, to Target, group, topic string, n int) (records []Record) {
	t.Helper()
	AwaitCoordinator(t, to, group)
	consumer, err := c.Consumer(t, to, group, topic)
	if err == nil {
		records, err = consumer.Read(compat.WaitContext(t), n)
	}
	if err == nil {
		err = errors.Join(consumer.Commit(compat.WaitContext(t)), consumer.Close())
	}
	if err != nil {
		t.Fatalf("%s cannot consume %s: %v", c.Name, topic, err)
	}
	return records
}

// AwaitCoordinator waits until a group's coordinator responds. While a new cluster creates its offsets
// topic, sarama and kafka-go can run out of retries and return NOT_COORDINATOR, also with Apache Kafka.
func AwaitCoordinator(t testing.TB, to Target, group string) {
	t.Helper()
	client, err := franzGo{}.client(t, to)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for ctx := compat.WaitContext(t); ; time.Sleep(100 * time.Millisecond) { // clients can only poll
		if _, err = kadm.NewClient(client).FetchOffsets(ctx, group); err == nil {
			return
		}
		if ctx.Err() != nil || !kerr.IsRetriable(err) {
			t.Fatalf("cannot reach the coordinator of group %s: %v", group, err)
		}
	}
}

// orNull returns the bytes of a key or value.
func orNull(s string) []byte {
	if s == "" {
		return nil
	}
	return []byte(s)
}

// within returns the result of a call, or leaves the call running when ctx ends.
func within(ctx context.Context, call func() error) error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}
