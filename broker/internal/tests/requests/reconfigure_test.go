package requests_test

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/tests/testbed"
	"weir/controller"
	"weir/internal/sys/syserr"
	"weir/protocol"
)

// alter changes one setting of a resource, on a new connection or on nc, and returns the error
// code.
func alter(t *testing.T, b *testbed.Bed, nc net.Conn, resourceType int8, name, key string, value *string) protocol.Code {
	t.Helper()
	if nc == nil {
		nc = b.Dial(t)
		defer nc.Close()
	}
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Version = 1
	c := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
	if value == nil {
		c.Op = kmsg.IncrementalAlterConfigOpDelete
	}
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceType(resourceType), ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{c}}}
	resp, err := testbed.Exchange(nc, q, 1)
	if err != nil {
		t.Fatalf("%s=%v: %v", key, value, err)
	}
	return protocol.Code(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

func set(t *testing.T, b *testbed.Bed, nc net.Conn, broker, key, value string) {
	t.Helper()
	if code := alter(t, b, nc, controller.BrokerConfig, broker, key, &value); code != protocol.None {
		t.Fatalf("%s=%s: %v", key, value, code)
	}
}

// serves reports whether the broker answers on a new connection.
func serves(t *testing.T, b *testbed.Bed) (nc net.Conn, ok bool) {
	t.Helper()
	nc = b.Dial(t)
	t.Cleanup(func() { nc.Close() })
	_, err := testbed.Exchange(nc, kmsg.NewPtrApiVersionsRequest(), 1)
	return nc, err == nil
}

// Limits on connections apply at once. The broker's own limit overrides the cluster's, and that the
// static one. A deleted limit no longer applies.
func TestConnectionLimitsAreDynamic(t *testing.T) {
	running, log := testbed.StartBroker(t, nil, "max.connections.per.ip=2")
	b := &testbed.Bed{Network: "tcp", Addr: running.Addr(), Log: log}
	first, ok := serves(t, b)
	_, second := serves(t, b)
	_, third := serves(t, b)
	if !ok || !second || third {
		t.Fatal("the static limit of 2 does not hold")
	}
	// more checks that exactly n more connections are served, once closed ones are no longer
	// counted.
	more := func(want int) {
		t.Helper()
		for until := time.Now().Add(testbed.Patience); ; {
			n := 0
			var all []net.Conn
			for {
				nc, ok := serves(t, b)
				all = append(all, nc)
				if !ok || n > want {
					break
				}
				n++
			}
			for _, nc := range all {
				nc.Close()
			}
			switch {
			case n == want:
				return
			case n > want, time.Now().After(until):
				t.Fatalf("%d more connections, want %d", n, want)
			}
		}
	}
	set(t, b, first, "", "max.connections.per.ip", "4")
	more(2)
	set(t, b, first, "1", "max.connections.per.ip.overrides", "127.0.0.1:40")
	more(38)
	set(t, b, first, "1", "max.connections.per.ip.overrides", "127.0.0.2:100")
	set(t, b, first, "1", "max.connections.per.ip", "3")
	more(1)
	if code := alter(t, b, first, controller.BrokerConfig, "1", "max.connections.per.ip", nil); code != protocol.None {
		t.Fatal(code)
	}
	more(2)
}

// When the limit is lowered below the number of connections, the longest idle ones are closed, and
// the next client waits.
func TestFewerConnections(t *testing.T) {
	running, log := testbed.StartBroker(t, nil)
	b := &testbed.Bed{Network: "tcp", Addr: running.Addr(), Log: log}
	var all []net.Conn
	for range 3 {
		nc, ok := serves(t, b)
		if !ok {
			t.Fatal("refused")
		}
		all = append(all, nc)
	}
	// The last connection is used later than the others. Their use ends a moment after their
	// responses, and then their requests are counted.
	testbed.Eventually(t, "the first requests have ended", func() bool {
		return testbed.Scrape(t, running)[`weir_request_seconds_count{request="ApiVersions"}`] == 3
	})
	<-time.After(2 * time.Millisecond) // the times of use are in milliseconds
	if _, err := testbed.Exchange(all[2], kmsg.NewPtrApiVersionsRequest(), 1); err != nil {
		t.Fatal(err)
	}
	set(t, b, all[2], "1", "max.connections", "1")
	for i, nc := range all[:2] {
		if _, err := nc.Read(make([]byte, 1)); !errors.Is(err, io.EOF) && !syserr.IsReset(err) {
			t.Errorf("connection %d: %v", i, err)
		}
	}
	waits := b.Dial(t)
	defer waits.Close()
	if _, err := waits.Write(testbed.Sized(testbed.Encode(kmsg.NewPtrApiVersionsRequest(), 7))); err != nil {
		t.Fatal(err)
	}
	if _, err := testbed.Exchange(all[2], kmsg.NewPtrApiVersionsRequest(), 2); err != nil {
		t.Fatalf("the one that is left: %v", err)
	}
	all[2].Close()
	if frame, err := testbed.ReadFrame(waits); err != nil {
		t.Errorf("the one that waited: %v", err)
	} else if _, err := testbed.Decode(kmsg.NewPtrApiVersionsRequest(), frame, 7); err != nil {
		t.Error(err)
	}
}

// The size limit for messages applies from the next request on, also after a restart.
func TestMessageSizeIsDynamic(t *testing.T) {
	b := testbed.NewTCPBed(t)
	b.Create(t, "t")
	nc := b.Dial(t)
	defer nc.Close()
	for _, step := range []struct {
		broker, value string
		want          protocol.Code
	}{{"", "10", protocol.MessageTooLarge}, {"1", "1000", protocol.None}, {"1", "20", protocol.MessageTooLarge}, {"", "5000", protocol.MessageTooLarge}, {"1", "", protocol.None}} {
		var value *string
		if step.value != "" {
			value = &step.value
		}
		if code := alter(t, b, nc, controller.BrokerConfig, step.broker, "message.max.bytes", value); code != protocol.None {
			t.Fatal(code)
		}
		resp, err := testbed.Exchange(nc, testbed.ProduceRequest(9, "t", testbed.GoodBatch()), 1)
		if err != nil {
			t.Fatal(err)
		}
		if code := protocol.Code(resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode); code != step.want {
			t.Errorf("broker %q message.max.bytes=%s: %v, want %v", step.broker, step.value, code, step.want)
		}
	}
	for key, value := range map[string]string{"socket.request.max.bytes": "1000000", "num.partitions": "3", "log.dirs": "/x", "listeners": "PLAINTEXT://:0"} {
		if code := alter(t, b, nc, controller.BrokerConfig, "1", key, &value); code != protocol.InvalidRequest {
			t.Errorf("%s can be changed: %v", key, code)
		}
	}
}

// The level of a logger applies until it is deleted.
func TestLogLevelsAreDynamic(t *testing.T) {
	running, log := testbed.StartBroker(t, nil)
	b := &testbed.Bed{Network: "tcp", Addr: running.Addr(), Log: log}
	nc := b.Dial(t)
	defer nc.Close()
	warns := func() bool {
		t.Helper()
		// returns when the broker has closed the connection
		b.Last(t, b.Known(t), testbed.Sized(testbed.Header(999, 0, 1, "x")))
		return strings.Contains(log.Take(), "connection closed")
	}
	level := func(name string, value *string) {
		t.Helper()
		if code := alter(t, b, nc, controller.BrokerLoggerConfig, "1", name, value); code != protocol.None {
			t.Fatal(name, code)
		}
	}
	fatal := "FATAL"
	if !warns() {
		t.Error("no warning at first")
	}
	level("weir.broker", &fatal)
	if warns() {
		t.Error("a warning at FATAL")
	}
	level("weir.broker", nil)
	if !warns() {
		t.Error("no warning at root's level")
	}
	level("root", &fatal)
	if warns() {
		t.Error("a warning at root's FATAL")
	}
}
