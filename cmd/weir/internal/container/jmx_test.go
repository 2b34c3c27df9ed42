package container

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"weir/internal/testkit/testport"
)

func TestJMXPort(t *testing.T) {
	address := testport.FreeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	s, _ := settings(t, "KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:9092", "KAFKA_JMX_PORT="+port)
	var out strings.Builder
	log := slog.New(slog.NewTextHandler(&out, nil))
	if OpenJMXPort(nil, s, log)(); out.Len() > 0 {
		t.Errorf("outside the image: %s", &out)
	}

	defer OpenJMXPort([]string{variable}, s, log)()
	if !strings.Contains(out.String(), "address=localhost:"+port) {
		t.Errorf("the port is not on loopback, as the listener is: %s", &out)
	}
	c, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("got %v, want a closed connection", err)
	}
	if OpenJMXPort([]string{variable}, s, log)(); !strings.Contains(out.String(), "WARN") {
		t.Errorf("no warning about a port in use: %s", &out)
	}
}
