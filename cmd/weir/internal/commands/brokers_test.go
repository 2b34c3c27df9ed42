package commands

import (
	"context"
	"net"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/broker/brokertest"
	"weir/client"
	"weir/internal/testkit/testwait"
)

// The list has the broker that is down, and what the others lead.
func TestBrokers(t *testing.T) {
	c := brokertest.StartCluster(t, 3, brokertest.Set("broker.rack", "b"))
	sh := shell{t, Options{Server: c.Addrs()[0]}}
	sh.session(func(ctx context.Context, s *Session) error {
		return s.CreateTopic(ctx, NewTopic{Name: "orders", Partitions: 3, Replicas: 3})
	})
	testwait.For(t, c.Wait)
	show := func(args ...string) string {
		text := sh.try("", func(ctx context.Context, s *Session) error { return s.ShowBrokers(ctx, args) })
		text = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllString(text, "ADDRESS")
		text = regexp.MustCompile(`[\d.]+ [kMGTP]?B\b`).ReplaceAllString(text, "SIZE")
		return regexp.MustCompile(` +`).ReplaceAllString(text, " ")
	}
	want := "SERVER: 3 brokers\n\nBROKER ADDRESS RACK KAFKA LEADS REPLICAS SIZE FREE PROBLEM\n" +
		"1 SERVER b 4.4 1 3 SIZE SIZE\n2 ADDRESS b 4.4 1 3 SIZE SIZE\n3 ADDRESS b 4.4 1 3 SIZE SIZE\n"
	text := ""
	sh.await("each broker that can answer knows the topic", func() bool {
		text = show()
		return !strings.Contains(text, " 4.4 0 0 ")
	})
	sh.want(text, want)
	if err := c.Stop(3); err != nil {
		t.Fatal(err)
	}
	sh.await("broker 3 is down", func() bool { return strings.HasPrefix(show(), "SERVER: 3 brokers, 1 offline\n") })
	if text := show(); !strings.HasSuffix(text, "\n3 ADDRESS b 0 3 unknown unknown down\n") {
		t.Errorf("the row of the broker that is down is wrong:\n%s", text)
	}
	if text := show("1"); !strings.HasPrefix(text, "SERVER: broker 1 at SERVER leads ") || !strings.Contains(text, " SIZE SIZE\n") {
		t.Errorf("broker 1:\n%s", text)
	}
	sh.want(show("7"), "error: broker 7 does not exist at SERVER: weir brokers -b SERVER lists the brokers\n")
}

func TestBytesText(t *testing.T) {
	for n, want := range map[int64]string{0: "0 B", 999: "999 B", 1000: "1.0 kB", 99_960: "100 kB", 999_600: "1.0 MB",
		1_540_000_000: "1.5 GB", 2e15: "2 PB"} {
		if got := BytesText(&n); got != want {
			t.Errorf("%d: got %s, want %s", n, got, want)
		}
	}
	if got := BytesText(nil); got != "unknown" {
		t.Errorf("no number: got %s", got)
	}
}

// The list is complete while a broker that the controller has not fenced responds to no client.
func TestBrokersWithFrozenBroker(t *testing.T) {
	if testing.Short() {
		t.Skip("three brokers")
	}
	t.Parallel()
	c := brokertest.StartCluster(t, 3)
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections and never responds
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if address != c.Addrs()[0] {
			address = frozen.Addr().String()
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	s, err := Connect(t.Context(), Options{Server: c.Addrs()[0]}, Streams{}, client.Dialer(dial))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 25*time.Second) // less than request.timeout.ms
	defer cancel()
	metadata, state, err := s.ReadCluster(ctx)
	if err != nil || len(state.Brokers) != 3 || metadata.Cluster != state.ClusterID {
		t.Errorf("got the metadata %+v, the state %+v and the error %v", metadata, state, err)
	}
}
