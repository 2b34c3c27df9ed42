package login

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"time"

	"weir/internal/net/handshake"
)

// A relay is a connection that a broker opens to another one for the caller of an HTTP service. After
// the usual authentication between brokers, it begins with the exchange of processMechanism, whose
// user is a Caller in JSON, and a verdict, which is empty on success. So only the process of a
// registered broker can speak for a caller, whatever the ACLs allow. Each of the four messages has
// RelayPrefix and a 16-bit length.

// RelayPrefix is the first byte of a relay. It begins no Kafka request, TLS record or stream.
const RelayPrefix byte = 0xC8

// Caller is a client whom an HTTP service has authenticated.
type Caller struct {
	Listener  string `json:"listener"` // whose rules have accepted it
	Principal string `json:"principal"`
	Address   string `json:"address"`
	// Service is the URL of the HTTP service that the connection is for, or "" for Kafka's protocol.
	Service string `json:"service,omitempty"`
	// Via names the HTTP service that has authenticated the caller, for the audit trail.
	Via string `json:"via,omitempty"`
}

// OpenRelay makes a connection from Brokers the caller's.
func (x *Logins) OpenRelay(ctx context.Context, nc net.Conn, who Caller) (err error) {
	stop := context.AfterFunc(ctx, func() { _ = nc.SetDeadline(time.Unix(1, 0)) })
	defer func() {
		if !stop() {
			err = ctx.Err()
		}
	}()
	user, err := json.Marshal(who)
	if err != nil {
		return err
	}
	conversation, message, err := x.process.asUser(string(user)).Authenticate(ctx, "")
	if err != nil {
		return err
	}
	exchange := func() (err error) {
		if err = writeRelayed(nc, message); err == nil {
			message, err = readRelayed(nc)
		}
		return err
	}
	if err := handshake.Step(ctx, exchange); err != nil {
		return err
	}
	if _, message, err = conversation.Challenge(message); err != nil {
		return err
	}
	if err := handshake.Step(ctx, exchange); err != nil || len(message) == 0 {
		return err
	}
	return fmt.Errorf("the broker rejected the caller: %s", message)
}

// AcceptRelay is the other end of OpenRelay. admit gets the caller once the peer has proved to be a
// broker, and its error is the verdict. AcceptRelay returns an error only if the exchange has failed.
func (x *Logins) AcceptRelay(r io.Reader, w io.Writer, admit func(Caller) error) error {
	exchange := processExchange{process: x.process}
	for {
		message, err := readRelayed(r)
		if err != nil {
			return err
		}
		response, user, err := exchange.Step(message)
		if err != nil {
			return err
		}
		if user != nil {
			var who Caller
			if err = json.Unmarshal([]byte(user.Name), &who); err == nil {
				err = admit(who)
			}
			if err != nil {
				response = []byte(err.Error())
			}
		}
		if err := writeRelayed(w, response); err != nil || user != nil {
			return err
		}
	}
}

func writeRelayed(w io.Writer, message []byte) error {
	if len(message) > math.MaxUint16 {
		return errors.New("the caller's principal is too long")
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint16([]byte{RelayPrefix}, uint16(len(message))), message...))
	return err
}

func readRelayed(r io.Reader) ([]byte, error) {
	var header [3]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return nil, err
	}
	size := int64(binary.BigEndian.Uint16(header[1:]))
	message, err := io.ReadAll(io.LimitReader(r, size))
	if err == nil && int64(len(message)) < size {
		err = io.ErrUnexpectedEOF
	}
	return message, err
}
