package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shape describes the records. An empty codec and a batchBytes of 0 leave the choice to each scene.
type shape struct {
	seed       uint64
	items      int
	codec      string
	batchBytes int
}

// orderField occurs once in each order.
const orderField = "order_id"

// orderSchemas describe the values of orders, by the registry's name of the type.
var orderSchemas = map[string]string{
	"AVRO": `{"type": "record", "name": "Order", "fields": [
		{"name": "order_id", "type": "string"}, {"name": "created_at", "type": "string"},
		{"name": "status", "type": {"type": "enum", "name": "Status", "symbols": ["PLACED", "PAID", "SHIPPED"]}},
		{"name": "customer", "type": {"type": "record", "name": "Customer", "fields": [
			{"name": "id", "type": "long"}, {"name": "email", "type": "string"}, {"name": "city", "type": "string"}]}},
		{"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "Item", "fields": [
			{"name": "sku", "type": "string"}, {"name": "name", "type": "string"},
			{"name": "quantity", "type": "int"}, {"name": "price", "type": "double"}]}}}]}`,
	"PROTOBUF": `syntax = "proto3";
		message Order {
			enum Status { PLACED = 0; PAID = 1; SHIPPED = 2; }
			message Customer { int64 id = 1; string email = 2; string city = 3; }
			message Item { string sku = 1; string name = 2; int32 quantity = 3; double price = 4; }
			string order_id = 1; string created_at = 2; Status status = 3; Customer customer = 4; repeated Item items = 5;
		}`,
	"JSON": `{"type": "object", "required": ["order_id", "created_at", "status", "customer", "items"], "properties": {
		"order_id": {"type": "string"}, "created_at": {"type": "string"}, "status": {"enum": ["PLACED", "PAID", "SHIPPED"]},
		"customer": {"type": "object", "required": ["id", "email", "city"], "properties": {
			"id": {"type": "integer"}, "email": {"type": "string"}, "city": {"type": "string"}}},
		"items": {"type": "array", "items": {"type": "object", "required": ["sku", "name", "quantity", "price"], "properties": {
			"sku": {"type": "string"}, "name": {"type": "string"}, "quantity": {"type": "integer"}, "price": {"type": "number"}}}}}}`,
}

// generated has the orders of the largest trial so far. Those of a smaller trial are a prefix, because a
// run has only one shape.
var generated []kmsg.Record

func (t *trial) orders(n int) []kmsg.Record {
	if len(generated) < n {
		generated = orders(n, t.seed, t.items)
	}
	return generated[:n]
}

// Formats of a line, with an order's key and value.
const (
	valueLine   = "%[2]s\n"
	keyedLine   = "%s\t%s\n"
	fixtureLine = `{"key":%q,"value":%s}` + "\n"
)

func (t *trial) writeOrders(name, format string, n int) {
	var text []byte
	for _, r := range t.orders(n) {
		text = fmt.Appendf(text, format, r.Key, r.Value)
	}
	t.write(name, text)
}

func (t *trial) fixtures() string { return filepath.Join(t.dir, "fixtures") }

// startWithFixtures starts the scene's broker with topics that have 12 partitions and so many orders each.
func (t *trial) startWithFixtures(topics, records int) {
	var list []byte
	for _, topic := range numbered("t", topics) {
		list = fmt.Appendf(list, `{"topic":%q,"partitions":12}`+"\n", topic)
		t.writeOrders("fixtures/records/"+topic+".jsonl", fixtureLine, records)
	}
	t.write("fixtures/topics.jsonl", list)
	t.server = t.startWeir("--fixtures", t.fixtures())
}

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

// newName returns a name that no earlier run has used.
func newName() string { return "n" + rand.Text() }

func (t *trial) client(b *broker, opts ...kgo.Opt) *kgo.Client {
	client := must(kgo.NewClient(append(b.options(), opts...)...))
	t.cleanUp(client.Close)
	return client
}

func (t *trial) admin(b *broker) *kadm.Client { return kadm.NewClient(t.client(b)) }

func (t *trial) create(b *broker, partitions int, topics ...string) {
	for some := range slices.Chunk(topics, 1000) { // a request can create 10,000 partitions
		created := must(t.admin(b).CreateTopics(t.ctx, int32(partitions), 1, nil, some...))
		check(created.Error())
		expect("topics", len(created), len(some))
	}
}

// newTopic creates a topic that exists until the end of the probe.
func (t *trial) newTopic(b *broker, topic string, partitions int) {
	t.create(b, partitions, topic)
	admin := t.admin(b)
	t.cleanUpOrWarn(func() error {
		ctx, cancel := context.WithTimeout(context.Background(), maxWait) // the probe may have no time left
		defer cancel()
		_, err := admin.DeleteTopic(ctx, topic)
		return err
	})
}

// ends returns the end offset of each partition of the topics.
func (t *trial) ends(b *broker, topics ...string) (ends []int) {
	offsets := must(t.admin(b).ListEndOffsets(t.ctx, topics...))
	check(offsets.Error())
	offsets.Each(func(o kadm.ListedOffset) { ends = append(ends, int(o.Offset)) })
	return ends
}

func (t *trial) expectRecords(b *broker, want int, topics ...string) {
	got := 0
	for _, end := range t.ends(b, topics...) {
		got += end
	}
	expect("records", got, want)
}

// batching is how a producer builds its batches.
type batching struct {
	codec string
	bytes int
}

var (
	fullBatches = batching{"none", batchBytes}
	zstdBatches = batching{"zstd", batchBytes}
)

// send produces records in batches that are full, however fast the machine is.
func (t *trial) send(b *broker, how batching, records []*kgo.Record, opts ...kgo.Opt) {
	name, codec := cmp.Or(t.codec, how.codec), kgo.NoCompression()
	for _, c := range codecs {
		if c.name == name {
			codec = c.codec
		}
	}
	if name != "none" && codec == kgo.NoCompression() {
		check(fmt.Errorf("-codec: there is no codec %q", name))
	}
	client := t.client(b, append(opts, kgo.ManualFlushing(), kgo.MaxBufferedRecords(len(records)),
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(int32(cmp.Or(t.batchBytes, how.bytes))))...)
	first := kgo.AbortingFirstErrPromise(client)
	for _, r := range records {
		client.Produce(t.ctx, r, first.Promise())
	}
	check(client.Flush(t.ctx))
	check(first.Err())
}

// orderRecords returns n keyed orders for each topic, with two headers and 100 in each millisecond.
func (t *trial) orderRecords(n int, topics ...string) (records []*kgo.Record) {
	began := time.Now().Add(-time.Hour)
	headers := []kgo.RecordHeader{{Key: "source", Value: []byte("shop")}, {Key: "type", Value: []byte("order")}}
	for _, topic := range topics {
		for i, r := range t.orders(n) {
			records = append(records, &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value, Headers: headers,
				Timestamp: began.Add(time.Duration(i) * 10 * time.Microsecond)})
		}
	}
	return records
}

// filled starts a broker whose topic "orders" has the scene's number of records.
func filled(partitions int, how batching) func(*trial) {
	return func(t *trial) { t.startWith(partitions, how, t.orderRecords(t.n, "orders")) }
}

func (t *trial) startWith(partitions int, how batching, records []*kgo.Record, opts ...kgo.Opt) {
	startServer(t)
	t.create(t.server.broker, partitions, "orders")
	t.send(t.server.broker, how, records, opts...)
}

// countOrders returns the number of the scene's orders that contain text.
func (t *trial) countOrders(text string) (n int) {
	for _, r := range t.orders(t.n) {
		if bytes.Contains(r.Value, []byte(text)) {
			n++
		}
	}
	return n
}

// register returns the id of a subject's new schema.
func (t *trial) register(s *testServer, subject, kind, schema string) int {
	var registered struct{ ID int }
	check(json.Unmarshal(t.post(s.urls.SchemaRegistryURL+"/subjects/"+subject+"/versions",
		object{"schemaType": kind, "schema": schema}), &registered))
	return registered.ID
}

// smallSchema returns an Avro schema that differs for each name.
func smallSchema(name string) string {
	return fmt.Sprintf(`{"type": "record", "name": %q, "fields": [{"name": "id", "type": "long"}]}`, name)
}
