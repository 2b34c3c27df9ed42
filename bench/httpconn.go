package main

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"
)

// httpConn is a plain connection that sends one HTTP request at a time. Go's http.Client would use
// as much processor time as the server that it measures.
type httpConn struct {
	conn    net.Conn
	reader  *bufio.Reader
	request []byte
	body    bytes.Buffer
}

// call sends a request, and returns the body of the response until the next call. The media type is
// that of the request's body. Without a body, it is the type that the response should have.
func (c *httpConn) call(method, path, mediaType, body string) ([]byte, error) {
	c.request = fmt.Appendf(c.request[:0], "%s %s HTTP/1.1\r\nHost: %s\r\n", method, path,
		c.conn.RemoteAddr())
	if body == "" {
		c.request = fmt.Appendf(c.request, "Accept: %s\r\n", mediaType)
	} else {
		c.request = fmt.Appendf(c.request, "Content-Type: %s\r\nContent-Length: %d\r\n", mediaType,
			len(body))
	}
	c.request = append(append(c.request, "\r\n"...), body...)
	if _, err := c.conn.Write(c.request); err != nil {
		return nil, err
	}
	response, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return nil, err
	}
	c.body.Reset()
	_, err = c.body.ReadFrom(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: %s: %s", method, path, response.Status, c.body.Bytes())
	}
	return c.body.Bytes(), err
}

// withHTTPConns calls work for each of n new connections to a server, at the same time.
func withHTTPConns(address string, n int, work func(c *httpConn, number int) error) error {
	errs := make([]error, n)
	var running sync.WaitGroup
	for number := range n {
		running.Go(func() {
			conn, err := net.Dial("tcp", address)
			if err == nil {
				defer conn.Close()
				err = conn.SetDeadline(time.Now().Add(maxWait))
			}
			if err == nil {
				err = work(&httpConn{conn: conn, reader: bufio.NewReaderSize(conn, 64<<10)}, number)
			}
			errs[number] = err
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
