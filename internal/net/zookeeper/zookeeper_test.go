package zookeeper

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestParseAddress(t *testing.T) {
	for connect, want := range map[string]string{
		"zk":                    "{[zk:2181] /} false",
		"a:1, b:2,/kafka/one/":  "{[a:1 b:2] /kafka/one} false",
		"a:1/kafka,b:2/kafka":   "{[a:1] /kafka,b:2/kafka} false",
		":2182,[::1],127.0.0.1": "{[localhost:2182 [::1]:2181 127.0.0.1:2181] /} true",
		"localhost,zk":          "{[localhost:2181 zk:2181] /} false",
		"":                      "{[] /} false",
	} {
		if a := ParseAddress(connect); fmt.Sprint(a, a.IsLoopback()) != want {
			t.Errorf("%q: got %v %v, want %s", connect, a, a.IsLoopback(), want)
		}
	}
}

func listen(t *testing.T, serve func(net.Listener) error) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() { _ = serve(l) }() // until the listener is closed
	return l.Addr().String()
}

func TestOtherServers(t *testing.T) {
	sends := func(text string) string {
		return listen(t, func(l net.Listener) error {
			for {
				c, err := l.Accept()
				if err != nil {
					return err
				}
				_, _ = c.Read(make([]byte, 100)) // Open reports a failure of either
				_, _ = io.WriteString(c, text)
				c.Close()
			}
		})
	}
	for _, c := range []struct {
		connect, want string
		isFinal       bool
	}{
		{listen(t, ServeStandIn), "stand-in", true},
		{sends("HTTP/1.1 400 Bad Request\r\n\r\n"), "another kind of server", true},
		{"/chroot", "no server", true},
		{sends(""), "closed the connection", false}, // an ensemble without a leader does that
		{sends("\x00\x00\x00\x01x"), "closed the connection", false},
		{listen(t, ServeStandIn) + "," + sends(""), "closed the connection", false},
	} {
		_, err := Open(t.Context(), ParseAddress(c.connect), new(net.Dialer).DialContext, time.Minute)
		if err == nil || !strings.Contains(err.Error(), c.want) || errors.Is(err, ErrUnusable) != c.isFinal {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestChooseServers(t *testing.T) {
	broker := func(cluster, protocol, advertised string) Broker {
		return Broker{State: Member, Cluster: cluster, Address: advertised, Host: "192.0.2.1",
			Listeners: []Listener{{Protocol: protocol, Advertised: advertised, Port: 1}}}
	}
	probe := func(address string) error {
		if slices.Contains([]string{"a:1", "b:1", "localhost:9", "192.0.2.1:1"}, address) {
			return nil
		}
		return net.ErrClosed
	}
	for want, all := range map[string][]Broker{
		"{[a:1 b:1] map[]}":                            {broker("old", "PLAINTEXT", "a:1"), broker("c", "PLAINTEXT", "a:1"), broker("c", "PLAINTEXT", "b:1")},
		"{[192.0.2.1:1] map[localhost:9:192.0.2.1:1]}": {broker("c", "PLAINTEXT", "localhost:9")},
		"{[192.0.2.1:1] map[laptop:9:192.0.2.1:1]}":    {broker("c", "PLAINTEXT", "laptop:9")},
		"different clusters":                           {broker("c", "PLAINTEXT", "a:1"), broker("d", "PLAINTEXT", "b:1")},
		"no listener":                                  {broker("c", "SSL", "a:1")},
		"no Weir broker":                               {{State: Claiming}},
	} {
		if got := fmt.Sprint(chooseServers(all, "PLAINTEXT", "192.0.2.2", probe)); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

// A starting ZooKeeper accepts connections that it never serves or closes.
func TestAbandonedConnection(t *testing.T) {
	address := listen(t, func(l net.Listener) error {
		abandoned, err := l.Accept()
		if err != nil {
			return err
		}
		defer abandoned.Close()
		c, err := l.Accept()
		if err != nil {
			return err
		}
		defer c.Close()
		// The length, the version, a timeout of 65 s, session 1 and an empty password.
		if _, err = c.Write([]byte{3: 20, 9: 1, 19: 1, 23: 0}); err == nil {
			_, err = io.Copy(io.Discard, c)
		}
		return err
	})
	s, err := Open(t.Context(), ParseAddress(address), new(net.Dialer).DialContext, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	s.Close()
}
