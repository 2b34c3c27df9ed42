package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	kcatReads     = prints("`kcat -C`", "\n", kcatTool, "-C", "-e", "-t", "orders")
	kcatReadsJSON = prints("`kcat -J`", "\n", kcatTool, "-C", "-e", "-J", "-t", "orders")
	kcatWrites    = produces("`kcat -P`", "values", kcatTool, "-P", "-t", "copy")
	kcatWritesKey = produces("`kcat -P -K`", "keyed", kcatTool, "-P", "-K", "\t", "-t", "copy")
)

// recordScenes has the interfaces that read and write records.
func recordScenes() []scene {
	const format = `%k %h %s\n`
	return []scene{
		consumeScene("1 partition", 1, fullBatches),
		consumeScene("12 partitions", 12, fullBatches),
		consumeScene("50 partitions, zstd", 50, zstdBatches),
		consumeScene("200 partitions, batches of 16 KiB", 200, batching{"none", 16 << 10}),
		consumeScene("2,000 partitions", 2000, fullBatches),
		{40, "partitions", fillWideBatches, []comparison{
			{readsWideBatches("`consume`, a batch of 900 kB in each partition"), readsWideBatches("`--unordered`", "--unordered")},
		}},
		{10_000, "records", fillAndExport, []comparison{
			{consumes("`consume --format`", "--format", format), prints("`kcat -f`", "\n", kcatTool, "-C", "-e", "-f", format, "-t", "orders")},
			{consumes("`consume --json`", "--json"), kcatReadsJSON},
			{selects("`consume --where`", func(t *trial) []string { return weirTool(t, "consume", "orders", "--where", "status = PAID") }),
				selects("kcat and jq", func(t *trial) []string {
					const pipeline = `"$@" | jq -c 'select(.status == "PAID")'`
					return append([]string{"bash", "-o", "pipefail", "-c", pipeline, "bash"}, kcatTool(t, "-C", "-e", "-t", "orders")...)
				})},
			{produces("`produce`", "values", weirTool, "produce", "copy"), kcatWrites},
			{produces("`produce` with keys", "keyed", weirTool, "produce", "copy", "--key-separator", "\t"), kcatWritesKey},
			{produces("`produce --json`", "export", weirTool, "produce", "copy", "--json"), kcatReadsJSON},
			{weir: probe{name: "console: a page of records", run: showsPage}},
			{searches("key", "key", func(first *kgo.Record) string { return string(first.Key) }), kcatReads},
			{searches("field", "where", func(first *kgo.Record) string { return fmt.Sprintf("order_id = %q", orderID(first)) }), kcatReads},
			{searches("text", "text", orderID), kcatReads},
			{downloads("console: download"), kcatReadsJSON},
			{restProduces("REST produce, JSON", "json", ""), kcatWritesKey},
		}},
		{10_000, "records", filled(3, zstdBatches), []comparison{
			{downloads("console: download, 3 partitions, zstd"), kcatReadsJSON},
		}},
		{10_000, "records", fillWithJSONKeys, []comparison{{restConsumes("REST consume, JSON", "json"), kcatReadsJSON}}},
		schemaScene("Avro", "AVRO",
			comparison{restProduces("REST produce, Avro", "avro", orderSchemas["AVRO"]), kcatWrites},
			comparison{restConsumes("REST consume, Avro", "avro"), kcatReadsJSON}),
		schemaScene("Protobuf", "PROTOBUF"),
		schemaScene("JSON Schema", "JSON"),
	}
}

func consumes(name string, flags ...string) probe {
	return prints(name, "\n", weirTool, append([]string{"consume", "orders"}, flags...)...)
}

func consumeScene(topic string, partitions int, how batching) scene {
	return scene{20_000, "records", filled(partitions, how), []comparison{
		{consumes("`consume`, " + topic), kcatReads},
		{consumes("`consume --unordered`, "+topic, "--unordered"), kcatReads},
	}}
}

const wideBatchRecords = 900

// fillWideBatches creates the worst case of an ordered read: each partition has one large batch that
// compresses well, and the timestamps of all partitions interleave.
func fillWideBatches(t *trial) {
	began, value := time.Now().Add(-time.Hour), bytes.Repeat([]byte("some text "), 100)
	var records []*kgo.Record
	for i := range t.n * wideBatchRecords {
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % t.n), Value: value,
			Timestamp: began.Add(time.Duration(i) * time.Millisecond)})
	}
	t.startWith(t.n, batching{"lz4", batchBytes}, records, kgo.RecordPartitioner(kgo.ManualPartitioner()))
}

func readsWideBatches(name string, flags ...string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		output, used := t.run("", weirTool(t, append([]string{"consume", "orders"}, flags...)...)...)
		expectText(output, "\n", t.n*wideBatchRecords)
		return used
	}}
}

// fillAndExport also writes the records to the files that producers read.
func fillAndExport(t *trial) {
	filled(12, fullBatches)(t)
	t.writeOrders("values", valueLine, t.n)
	t.writeOrders("keyed", keyedLine, t.n)
	export, _ := t.run("", weirTool(t, "consume", "orders", "--json", "--unordered")...)
	t.write("export", export)
}

func fillWithJSONKeys(t *trial) {
	records := t.orderRecords(t.n, "orders")
	for _, r := range records {
		r.Key = fmt.Appendf(nil, "%q", r.Key)
	}
	t.startWith(12, fullBatches, records)
}

func schemaScene(name, kind string, more ...comparison) scene {
	return scene{5000, "records", func(t *trial) {
		startServer(t)
		t.create(t.server.broker, 12, "orders")
		t.register(t.server, "orders-value", kind, orderSchemas[kind])
		t.register(t.server, "copy-value", kind, orderSchemas[kind])
		t.writeOrders("values", valueLine, t.n)
		t.run("values", weirTool(t, "produce", "orders", "--readable")...)
	}, append([]comparison{
		{consumes("`consume --readable`, "+name, "--readable"), kcatReadsJSON},
		{produces("`produce --readable`, "+name, "values", weirTool, "produce", "copy", "--readable"), kcatWrites},
	}, more...)}
}

// produces is a probe of a command that writes a file of the scene to the new topic "copy".
func produces(name, input string, program tool, args ...string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		t.newTopic(t.server.broker, "copy", 12)
		_, used := t.run(input, program(t, args...)...)
		t.expectRecords(t.server.broker, t.n, "copy")
		return used
	}}
}

// selects is a probe of a command that prints the paid orders.
func selects(name string, args func(*trial) []string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		output, used := t.run("", args(t)...)
		expectText(output, "\n", t.countOrders(`"PAID"`))
		return used
	}}
}

// console returns a page of the console, and the broker's CPU time for it.
func (t *trial) console(path string) (page []byte, used float64) {
	used = costOf(t.server.broker, func() { page = t.get(t.server.urls.ConsoleURL + path) })
	return page, used
}

// expectAny checks a page that shows only a part of a list, or shows an item several times.
func expectAny(page []byte, part string) {
	if !bytes.Contains(page, []byte(part)) {
		check(fmt.Errorf("the result lacks %q", part))
	}
}

func showsPage(t *trial) float64 {
	page, used := t.console("/topics/orders")
	expectText(page, recordLink, min(t.n, 50))
	return used
}

// recordLink occurs once for each record of a page.
const recordLink = `<tr data-id=`

func orderID(r *kgo.Record) string { return string(bytes.Split(r.Value, []byte(`"`))[3]) }

// searches is a probe of a search for the oldest record, which begins at the newest.
func searches(by, parameter string, term func(first *kgo.Record) string) probe {
	return probe{name: "console: search by " + by, run: func(t *trial) float64 {
		first := t.orderRecords(1, "orders")[0]
		page, used := t.console("/topics/orders?" + url.Values{parameter: {term(first)}}.Encode())
		expectText(page, recordLink, 1)
		return used
	}}
}

func downloads(name string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		file, used := t.console("/topics/orders/file")
		expectText(file, "\n", t.n)
		return used
	}}
}

func restType(format string) string { return "application/vnd.kafka." + format + ".v2+json" }

// restProduces sends 1,000 records in each request. They have keys, unless they have a schema.
func restProduces(name, format, schema string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		topic := newName()
		t.newTopic(t.server.broker, topic, 12)
		used := costOf(t.server.broker, func() {
			for some := range slices.Chunk(t.orders(t.n), 1000) {
				body, records := object{}, make([]object, len(some))
				for i, r := range some {
					if records[i] = (object{"value": json.RawMessage(r.Value)}); schema == "" {
						records[i]["key"] = string(r.Key)
					}
				}
				if body["records"] = records; schema != "" {
					body["value_schema"] = schema
				}
				t.request(http.MethodPost, t.server.urls.RestURL+"/topics/"+topic, restType(format), body)
			}
		})
		t.expectRecords(t.server.broker, t.n, topic)
		return used
	}}
}

func restConsumes(name, format string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		const plain = "application/vnd.kafka.v2+json"
		group := t.server.urls.RestURL + "/consumers/" + newName()
		got := 0
		used := costOf(t.server.broker, func() {
			t.request(http.MethodPost, group, plain, object{"name": "a", "format": format, "auto.offset.reset": "earliest"})
			t.request(http.MethodPost, group+"/instances/a/subscription", plain, object{"topics": []string{"orders"}})
			for got < t.n { // the time limit ends the loop
				records := t.request(http.MethodGet, group+"/instances/a/records", restType(format), nil)
				got += bytes.Count(records, []byte(orderField))
			}
		})
		t.request(http.MethodDelete, group+"/instances/a", plain, nil)
		expect("records", got, t.n)
		return used
	}}
}
