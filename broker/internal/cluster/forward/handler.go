package forward

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/cluster/rpc"
	"weir/controller"
	"weir/membership/stream"
	"weir/protocol"
)

// Handlers returns the handlers for the requests that other nodes forward to this one.
func (f *Forwarder) Handlers() map[rpc.Kind]rpc.Handler {
	return map[rpc.Kind]rpc.Handler{
		rpc.Request: func(dst, question []byte, from stream.Identity) ([]byte, error) {
			return f.answer(dst, question, nil, from)
		},
		rpc.ClientRequest: func(dst, question []byte, from stream.Identity) ([]byte, error) {
			client, rest, err := parseClient(question)
			if err != nil {
				return nil, err
			}
			return f.answer(dst, rest, client, from)
		},
	}
}

// answer handles a request that another broker has received and authorized. It returns the int16
// error code, the int64 metadata offset, and the response.
func (f *Forwarder) answer(
	dst, question []byte, client *controller.Client, from stream.Identity,
) ([]byte, error) {
	if from.Cluster == "" {
		return nil, errors.New("the requesting node does not belong to a cluster")
	}
	if len(question) < 8 {
		return nil, protocol.ErrMalformed
	}
	h := protocol.Header{
		Key:     int16(binary.BigEndian.Uint16(question)),
		Version: int16(binary.BigEndian.Uint16(question[2:])),
	}
	limit := time.Duration(int32(binary.BigEndian.Uint32(question[4:]))) * time.Millisecond
	if !f.cfg.Decides(h.Key) {
		return nil, fmt.Errorf("the controller does not handle requests with API key %d", h.Key)
	}
	req := protocol.NewRequest(h)
	if err := protocol.Decode(req, question[8:], nil); err != nil {
		return nil, err
	}
	if client != nil {
		req = &controller.ClientRequest{Request: req, Client: *client}
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	resp, offset, err := f.cfg.Decide(ctx, req)
	code := protocol.None
	if err != nil && !errors.As(err, &code) {
		return nil, err
	}
	start := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, uint16(code))
	dst = binary.BigEndian.AppendUint64(dst, uint64(offset))
	if code == protocol.None {
		resp.SetVersion(h.Version)
		if dst, err = protocol.Append(dst, resp); err != nil {
			// Without a response, the broker would repeat the request until it times out.
			code = protocol.UnknownServerError
			binary.BigEndian.PutUint16(dst[start:], uint16(code))
		}
	}
	return dst, nil
}

// parseAnswer reads what answer wrote.
func parseAnswer(req kmsg.Request, body []byte) (kmsg.Response, int64, error) {
	if len(body) < 10 {
		return nil, 0, protocol.ErrMalformed
	}
	code := protocol.Code(int16(binary.BigEndian.Uint16(body)))
	offset := int64(binary.BigEndian.Uint64(body[2:]))
	if code != protocol.None {
		return nil, offset, code
	}
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	return resp, offset, resp.ReadFrom(body[10:])
}

// appendClient writes the client that a request is for: a byte that is 1 for a client whose quota
// is strict, then user and client id, each after its uint32 length.
func appendClient(b []byte, c *controller.Client) []byte {
	strict := byte(0)
	if c.Strict {
		strict = 1
	}
	b = append(b, strict)
	for _, s := range []string{c.User, c.ClientID} {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(s))), s...)
	}
	return b
}

// parseClient reads what appendClient wrote, and returns the bytes after it.
func parseClient(b []byte) (*controller.Client, []byte, error) {
	if len(b) == 0 {
		return nil, nil, protocol.ErrMalformed
	}
	c := &controller.Client{Strict: b[0] == 1}
	b = b[1:]
	for _, s := range []*string{&c.User, &c.ClientID} {
		if len(b) < 4 || uint64(len(b)-4) < uint64(binary.BigEndian.Uint32(b)) {
			return nil, nil, protocol.ErrMalformed
		}
		end := 4 + int(binary.BigEndian.Uint32(b))
		*s, b = string(b[4:end]), b[end:]
	}
	return c, b, nil
}
