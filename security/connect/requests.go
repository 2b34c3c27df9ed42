package connect

import (
	"errors"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/protocol/response"
)

// Requests returns a Send for a connection on which no other goroutine sends requests.
func Requests(nc net.Conn, clientID string) Send {
	format := kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID))
	correlation := int32(0)
	return func(q kmsg.Request) (kmsg.Response, error) {
		correlation++
		frame, err := protocol.AppendRequest(nil, format, q, correlation)
		if err != nil {
			return nil, err
		}
		if _, err := nc.Write(frame); err != nil {
			return nil, err
		}
		resp, err := response.Read(nc, q, correlation, response.MaxEarlySize)
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return resp, err
	}
}
