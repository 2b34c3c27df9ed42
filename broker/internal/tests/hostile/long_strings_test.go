package hostile_test

import (
	"bytes"
	"errors"
	"math"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/protocol"
)

var longestString = strings.Repeat("x", math.MaxInt16)

// Kafka 4.4.0 returns UNKNOWN_SERVER_ERROR if an error message is too long to encode.
func TestLongErrorMessages(t *testing.T) {
	nc := testbed.NewTCPBed(t).Dial(t)
	defer nc.Close()
	ask := func(q kmsg.Request) kmsg.Response {
		resp, err := testbed.Exchange(nc, q, 1)
		if err != nil {
			t.Fatalf("%T: %v", q, err)
		}
		return resp
	}
	for _, version := range []int16{4, 7} {
		topics := ask(&kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: longestString, NumPartitions: 1, ReplicationFactor: 1},
		}}).(*kmsg.CreateTopicsResponse).Topics
		if code := protocol.Code(topics[0].ErrorCode); code != protocol.UnknownServerError || topics[0].Topic != longestString {
			t.Errorf("CreateTopics v%d: %v for a name of %d bytes", version, code, len(topics[0].Topic))
		}
	}
	// This response is encoded one resource at a time.
	resources := ask(&kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: longestString},
	}}).(*kmsg.DescribeConfigsResponse).Resources
	if code := protocol.Code(resources[0].ErrorCode); code != protocol.UnknownServerError {
		t.Errorf("DescribeConfigs: %v", code)
	}
}

// A flexible version can express a group id that does not fit into the coordinator's records.
// Kafka 4.4.0 closes the connection after such a string.
func TestLongCompactString(t *testing.T) {
	frame := testbed.Encode(&kmsg.OffsetCommitRequest{Version: 8, Group: longestString, Generation: -1}, 1)
	frame = bytes.Replace(frame, []byte("\x80\x80\x02x"), []byte("\x81\x80\x02xx"), 1)
	nc := testbed.NewTCPBed(t).Dial(t)
	defer nc.Close()
	if _, err := nc.Write(testbed.Sized(frame)); err != nil {
		t.Fatal(err)
	}
	if _, err := testbed.ReadFrame(nc); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection stays open: %v", err)
	}
}

// The response to a request can be encoded even if all its strings have the maximum length.
func TestLongStringsInEveryRequest(t *testing.T) {
	b := testbed.NewTCPBed(t)
	if b.Log == nil {
		t.Skip("the test reads the broker's log")
	}
	for _, api := range protocol.APIs {
		for _, version := range []int16{api.Min, api.Max} {
			q := protocol.NewRequest(protocol.Header{Key: api.Key, Version: version})
			setLongestStrings(reflect.ValueOf(q).Elem())
			if produce, ok := q.(*kmsg.ProduceRequest); ok {
				produce.Acks = 1
			}
			before := b.Log.Troubled()
			nc := b.Dial(t)
			_, err := testbed.Exchange(nc, q, 1) // closing the connection is valid for some of these requests
			nc.Close()
			log := strings.Join(b.Log.Troubles(before), "\n")
			if errors.Is(err, os.ErrDeadlineExceeded) || strings.Contains(log, "panic") || strings.Contains(log, "cannot encode") {
				t.Errorf("%s v%d: %v: %.300s", api.Name, version, err, log)
			}
		}
	}
}

// setLongestStrings gives each list in v one element, and each string the maximum length.
func setLongestStrings(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString(longestString)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setLongestStrings(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setLongestStrings(v.Index(0))
	case reflect.Struct:
		for i := range v.NumField() {
			setLongestStrings(v.Field(i))
		}
	}
}
