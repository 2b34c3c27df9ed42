package filter

import (
	"context"

	"weir/internal/sys/buffer"
)

// Memory is what a filter takes from the memory of the proxy if a request grows by much. The proxy
// gives it back when the request was forwarded.
type Memory interface {
	// Add waits until there is room or the context ends. It returns an error of type *Refused if
	// there can never be room.
	Add(ctx context.Context, bytes int) error
	// TryAdd reports false if there is no room now.
	TryAdd(bytes int) bool
}

// RequestBuffer returns memory of at least n bytes for changed records of the request. It is
// recycled when the request was forwarded. Only Request hooks may call it.
func (x *Exchange) RequestBuffer(n int) []byte {
	b := buffer.Get(n)
	x.requestBuffers = append(x.requestBuffers, b)
	return b.B
}

// ResponseBuffer returns memory of at least n bytes for changed records of the response. It is
// recycled when the client has the response. Only Response hooks may call it.
func (x *Exchange) ResponseBuffer(n int) []byte {
	b := buffer.Get(n)
	x.responseBuffers = append(x.responseBuffers, b)
	return b.B
}

// ReleaseRequest recycles the memory of RequestBuffer. The proxy calls it together with the release
// of the request itself: a broker could answer earlier, while the records are still being sent.
func (x *Exchange) ReleaseRequest() {
	releaseAll(x.requestBuffers)
	clear(x.requestBuffers) // the field must not change: response hooks may be reading x
}

func (x *Exchange) releaseResponse() {
	releaseAll(x.responseBuffers)
	x.responseBuffers = nil
}

func releaseAll(all []*buffer.Buffer) {
	for _, b := range all {
		b.Release()
	}
}
