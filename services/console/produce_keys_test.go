package console

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client/peek"
	"weir/internal/report/partitioner"
)

func init() { peek.SampleTime = patience } // the machine may be busy

func TestWritersFollowThePartitioner(t *testing.T) {
	s := start(t)
	s.create("orders", 6)
	s.create("other", 1)
	lines := ""
	for i := range 20 {
		key := fmt.Append(nil, "user", i)
		s.produce(&kgo.Record{Topic: "orders", Key: key, Value: key, Partition: partitioner.CRC32(key, 6)})
		lines += fmt.Sprintf(`{"key":%q,"value":null}`+"\n", key)
	}
	const says = "uses librdkafka's partitioner"
	s.contains(s.send("check", 1, lines).Warnings["partitioner"], says)
	s.contains(s.send("write", 1, lines).Warnings["partitioner"], says)
	// A single misplaced key would end the proof, and with it the notice.
	s.produce(&kgo.Record{Topic: "other", Key: []byte("user0"), Value: []byte("x")})
	for i := range 5 {
		s.contains(s.post("/topics/orders/produce", 200, "key", fmt.Sprint("user", i), "null", "1"), says)
		s.contains(s.post("/topics/other/produce?from=0/0", 200, "topic", "orders", "key", fmt.Sprint("new", i)), says)
	}
}

func TestBuiltInSerializers(t *testing.T) {
	s := start(t)
	s.create("t", 1)
	s.contains(s.post("/topics/t/produce", 200, "key", "20000000", "key-is", "long", "value", "12.5", "value-is", "double"),
		"20000000", "As a double, this is 12.5.")
	s.stored("t", "0/0", []byte("\x00\x00\x00\x00\x01\x31\x2d\x00"), []byte("\x40\x29\x00\x00\x00\x00\x00\x00"))
	s.contains(s.source("/topics/t/produce?from=0/0", 200), `value="20000000"`, `value="long" selected`, `value="double" selected`)
	s.contains(s.post("/topics/t/produce", 422, "key", "x", "key-is", "uuid"), "is not a UUID")
	found := s.get("/topics/t?where=@key=20000000+and+@value.double>12", 200)
	s.contains(found, "Found 1 record", "12.5")
	s.lacks(found, "cannot be decoded")
}

func TestSearchReadsTimesInTheBrowsersZone(t *testing.T) {
	s := start(t)
	s.create("t", 1)
	for _, value := range []string{`{"ms":1767355200000}`, `{"ms":0}`, "text"} {
		s.produce(&kgo.Record{Topic: "t", Value: []byte(value)})
	}
	s.contains(s.get("/topics/t?where=ms=2026-01-02+17:45&zone=-345", 200), "Found 1 record",
		"omitted 1 record that could not be parsed, and 1 record that could not be compared")
}

func TestWritersWarnAboutAnotherPartitioner(t *testing.T) {
	s := start(t)
	s.create("orders", 6)
	for i := range 10 {
		key := fmt.Append(nil, "user", i)
		s.produce(&kgo.Record{Topic: "orders", Key: key, Value: key, Partition: partitioner.CRC32(key, 6)})
	}
	s.contains(s.send("check", 1, `{"key":"a","value":1}`).Warnings["partitioner"], "whereas librdkafka's fits 10")
	s.contains(s.send("write", 1, `{"key":"a","value":null}`).Mistake, "whereas librdkafka's fits 10")
	s.contains(s.post("/topics/orders/produce", 422, "key", "a", "null", "1"), "--partitioner librdkafka")
	s.lacks(s.post("/topics/orders/produce", 200, "value", "without a key"), "partitioner")
	s.contains(s.post("/topics/orders/produce", 200, "key", "a"), "The record was produced. It may have missed", "keys fit librdkafka's")
}
