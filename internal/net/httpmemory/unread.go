package httpmemory

import (
	"errors"
	"io"
	"net/http"
	"time"
)

const (
	// droppedBytes is how much of a body the server reads after a handler has refused it. It is
	// more than the largest body that a handler accepts.
	droppedBytes = 64 << 20
	// droppedTime is how long that may take.
	droppedTime = 30 * time.Second
)

// unread is the rest of a body that a handler has not read. Many clients read the answer only when
// they have sent everything. If the server closed the connection earlier, they would report a
// broken connection instead of the answer.
type unread struct {
	io.ReadCloser
	control    *http.ResponseController
	isDone     bool // at the end, after an error, or if the client waits for a permission to send
	isAnswered bool // while the handler still reads
}

// watchBody replaces the body of a request by one whose rest can be dropped.
func watchBody(w http.ResponseWriter, r *http.Request) *unread {
	u := &unread{ReadCloser: r.Body, control: http.NewResponseController(w)}
	if r.Body == nil || r.Body == http.NoBody {
		u.isDone = true
		return u
	}
	u.isDone = r.Header.Get("Expect") != ""
	r.Body = u
	return u
}

// Read implements io.Reader.
func (u *unread) Read(p []byte) (int, error) {
	n, err := u.ReadCloser.Read(p)
	u.isDone = err != nil
	return n, err
}

// drop reads the rest of the body. If it is too long or too slow, the server closes the connection
// after the answer.
func (u *unread) drop() {
	if u.isAnswered || u.isDone {
		return
	}
	_ = u.control.SetReadDeadline(time.Now().Add(droppedTime)) // fails only without a connection
	_, err := io.CopyN(io.Discard, u, droppedBytes)
	u.isDone = true
	if errors.Is(err, io.EOF) {
		_ = u.control.SetReadDeadline(time.Time{})
	}
}
