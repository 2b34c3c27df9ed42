package client

import (
	"io"
	"net"
	"testing"

	secure "weir/security"
)

func TestOnlyRejectedHandshakeIsPermanent(t *testing.T) {
	ssl, err := secure.NewSSL(Properties{}.setting)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, response := range []string{"EOF", "reset", "alert"} {
		go func() {
			conn, err := l.AcceptTCP()
			if err != nil {
				return
			}
			defer conn.Close()
			switch response {
			case "reset":
				_, _ = conn.Read(make([]byte, 1))
				_ = conn.SetLinger(0)
				return
			case "alert":
				_, _ = conn.Write([]byte{21, 3, 3, 0, 2, 2, 40}) // handshake_failure
			}
			_ = conn.CloseWrite()
			_, _ = io.Copy(io.Discard, conn)
		}()
		_, err := (&dialer{ssl: ssl}).dial(t.Context(), "tcp", l.Addr().String())
		if err == nil || (permanent(err) != nil) != (response == "alert") {
			t.Errorf("%s: the error %v is misclassified", response, err)
		}
	}
}

func TestPrincipal(t *testing.T) {
	const scram = `org.apache.kafka.common.security.scram.ScramLoginModule required username="alice" password="a"`
	sasl := func(mechanism, module string) Properties {
		return Properties{"security.protocol": "sasl_ssl", "sasl.mechanism": mechanism, "sasl.jaas.config": module}
	}
	for _, c := range []struct {
		p    Properties
		want string
	}{
		{Properties{}, "User:ANONYMOUS"},
		{Properties{"security.protocol": "SSL"}, ""},
		{sasl("SCRAM-SHA-256", scram+";"), "User:alice"},
		{sasl("SCRAM-SHA-256", scram+" tokenauth=true;"), ""}, // the name is the id of a delegation token
		{sasl("OAUTHBEARER", scram+";"), ""},
	} {
		if got := c.p.Principal(); got != c.want {
			t.Errorf("%v: got %q, want %q", c.p, got, c.want)
		}
	}
}
