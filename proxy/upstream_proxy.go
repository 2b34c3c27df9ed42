package proxy

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"strings"

	socks "golang.org/x/net/proxy"
)

// connectThroughProxy asks a SOCKS5 or HTTP proxy at the other end of nc to connect to addr. That
// proxy resolves the host name.
func connectThroughProxy(ctx context.Context, nc net.Conn, via *url.URL, addr string) error {
	password, _ := via.User.Password()
	if via.Scheme == "http" {
		auth := ""
		if via.User != nil {
			credentials := via.User.Username() + ":" + password
			credentials = base64.StdEncoding.EncodeToString([]byte(credentials))
			auth = "Proxy-Authorization: Basic " + credentials + "\r\n"
		}
		_, err := fmt.Fprintf(nc, "CONNECT %s HTTP/1.1\r\nHost: %s\r\n%s\r\n", addr, addr, auth)
		if err != nil {
			return err
		}
		return readConnectResponse(nc)
	}
	var auth *socks.Auth
	if via.User != nil {
		auth = &socks.Auth{User: via.User.Username(), Password: password}
	}
	dialer, err := socks.SOCKS5("tcp", via.Host, auth, nil)
	if err != nil {
		return err
	}
	connDialer, ok := dialer.(interface {
		DialWithConn(ctx context.Context, nc net.Conn, network, addr string) (net.Addr, error)
	})
	if !ok {
		return errors.New("the SOCKS5 library cannot use an open connection")
	}
	_, err = connDialer.DialWithConn(ctx, nc, "tcp", addr)
	return err
}

// readConnectResponse reads the response to CONNECT, and nothing after it: the bytes that follow
// belong to the broker.
func readConnectResponse(nc net.Conn) error {
	var head []byte
	for !strings.HasSuffix(string(head), "\r\n\r\n") {
		if len(head) > 16<<10 {
			return errors.New("the response header to CONNECT is longer than 16 KiB")
		}
		var next [1]byte
		if _, err := io.ReadFull(nc, next[:]); err != nil {
			return unexpectedEOF(err)
		}
		head = append(head, next[0])
	}
	status, _, _ := strings.Cut(string(head), "\r\n")
	words := strings.Fields(status)
	if len(words) >= 2 && strings.HasPrefix(words[0], "HTTP/1.") && len(words[1]) == 3 && words[1][0] == '2' {
		return nil
	}
	return fmt.Errorf("the proxy responded to CONNECT with %.100q", status)
}
