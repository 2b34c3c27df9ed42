package security_test

import (
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker"
	"weir/broker/internal/tests/testbed"
)

// Before a client has logged in, the broker answers only what a login needs, and reads only small
// frames. So a stranger can neither read anything nor take memory (CVE-2022-34917).
func TestStrangersGetNothingBeforeTheLogin(t *testing.T) {
	c, err := broker.StartCluster(t.Context(), 1, broker.ClusterConfig{Config: broker.Config{Logger: slog.New(slog.DiscardHandler)}, Dir: t.TempDir(), Set: []string{
		"listeners=SASL_PLAINTEXT://localhost:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + testbed.PlainLogin, "sasl.server.max.receive.size=1000",
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	// answered reports whether the broker answers these bytes. If not, it must close the
	// connection.
	answered := func(frame []byte) bool {
		t.Helper()
		nc, err := net.Dial("tcp", c.Addrs()[0])
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		if err := nc.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
			t.Fatal(err)
		}
		if _, err := nc.Write(frame); err != nil {
			return false
		}
		_, err = io.ReadFull(nc, make([]byte, 4))
		if timeout, ok := err.(net.Error); ok && timeout.Timeout() {
			t.Error("the connection stays open")
		}
		return err == nil
	}
	request := func(q kmsg.Request, version int16) []byte {
		q.SetVersion(version)
		return kmsg.NewRequestFormatter().AppendRequest(nil, q, 1)
	}
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Mechanism = "PLAIN"
	if !answered(request(handshake, 1)) || !answered(request(kmsg.NewPtrApiVersionsRequest(), 2)) {
		t.Error("a client cannot begin to log in")
	}
	for _, q := range []kmsg.Request{kmsg.NewPtrMetadataRequest(), kmsg.NewPtrDescribeClusterRequest(), kmsg.NewPtrSASLAuthenticateRequest(), kmsg.NewPtrCreateTopicsRequest()} {
		if answered(request(q, min(q.MaxVersion(), 2))) {
			t.Errorf("%s is answered before the login", kmsg.NameForKey(q.Key()))
		}
	}
	for size, want := range map[int]bool{1000: true, 1001: false, 1 << 30: false} {
		frame := request(kmsg.NewPtrApiVersionsRequest(), 2)
		binary.BigEndian.PutUint32(frame, uint32(size))
		if want { // the broker accepts bytes after the fields of a request
			frame = append(frame, make([]byte, 4+size-len(frame))...)
		}
		if answered(frame) != want {
			t.Errorf("a frame of %d bytes: answered = %v, want %v", size, !want, want)
		}
	}
}
