package response

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// answer returns a response as a broker sends it.
func answer(correlation int32, resp kmsg.Response) []byte {
	b := protocol.AppendResponseHeader(make([]byte, 4), resp.Key(), resp.GetVersion(), correlation)
	b = resp.AppendTo(b)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

func listOf(names ...string) *kmsg.ListGroupsResponse {
	r := kmsg.NewPtrListGroupsResponse()
	r.Version = 4
	for _, name := range names {
		r.Groups = append(r.Groups, kmsg.ListGroupsResponseGroup{Group: name})
	}
	return r
}

func TestRead(t *testing.T) {
	q := kmsg.NewPtrListGroupsRequest()
	q.Version = 4
	long := listOf(slices.Repeat([]string{strings.Repeat("x", 1024)}, 3*firstBytes/1024)...)
	whole := answer(7, long)
	for name, from := range map[string]io.Reader{
		"at once": bytes.NewReader(whole), "by byte": iotest.OneByteReader(bytes.NewReader(whole)),
	} {
		r, err := Read(from, q, 7, MaxSize)
		if err != nil || !bytes.Equal(answer(7, r), whole) {
			t.Errorf("%s: wrong response, %v", name, err)
		}
	}
	for name, c := range map[string]struct {
		sent  []byte
		limit int
		want  error
		says  string
	}{
		"nothing":            {nil, MaxSize, io.EOF, ""},
		"a part of the size": {whole[:3], MaxSize, io.ErrUnexpectedEOF, ""},
		"only the size":      {whole[:4], MaxSize, io.ErrUnexpectedEOF, ""},
		"a part":             {whole[:2*firstBytes], MaxSize, io.ErrUnexpectedEOF, ""},
		"over the limit":     {whole, 3 * firstBytes, protocol.ErrMalformed, "cannot have"},
		"a negative size":    {[]byte{255, 0, 0, 1, 0, 0, 0, 0}, MaxSize, protocol.ErrMalformed, "cannot have"},
		"too short":          {[]byte{0, 0, 0, 3, 0, 0, 0}, MaxSize, protocol.ErrMalformed, "cannot have"},
		"a TLS alert":        {[]byte{0x15, 3, 3, 0, 2, 2, 70}, MaxSize, protocol.ErrMalformed, "expects TLS"},
		"another request's":  {answer(8, listOf("g")), MaxSize, protocol.ErrMalformed, "correlation id 8, want 7"},
		"an invalid body":    {[]byte{0, 0, 0, 6, 0, 0, 0, 7, 0, 9}, MaxSize, protocol.ErrMalformed, "ListGroups"},
	} {
		_, err := Read(bytes.NewReader(c.sent), q, 7, c.limit)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got error %v, want %v", name, err, c.want)
		}
	}
}

// A broker that does not know the version of an ApiVersions request answers in version 0 (KIP-511).
func TestUnknownApiVersions(t *testing.T) {
	q := kmsg.NewPtrApiVersionsRequest()
	q.Version = 4
	r := kmsg.NewPtrApiVersionsResponse()
	r.ErrorCode = int16(protocol.UnsupportedVersion)
	r.ApiKeys = []kmsg.ApiVersionsResponseApiKey{{ApiKey: 18, MaxVersion: 3}}
	got, err := Read(bytes.NewReader(answer(1, r)), q, 1, MaxSize)
	if err != nil || got.(*kmsg.ApiVersionsResponse).ApiKeys[0].MaxVersion != 3 {
		t.Errorf("got %+v, %v", got, err)
	}
}

// A response that fits into the buffer needs no other, and a claimed size alone needs no memory.
func TestBuffer(t *testing.T) {
	whole := answer(1, listOf("g"))
	from, b := bytes.NewReader(nil), make([]byte, 1000)
	if n := testing.AllocsPerRun(100, func() {
		from.Reset(whole)
		if _, err := ReadFrame(from, b, MaxSize); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations for a response that fits", n)
	}
	claims := &measured{Reader: bytes.NewReader(binary.BigEndian.AppendUint32(nil, MaxSize))}
	if _, err := ReadFrame(claims, nil, MaxSize); err == nil || claims.most > firstBytes {
		t.Errorf("error %v, after a buffer of %d bytes for a response without any", err, claims.most)
	}
}

// measured notes the size of the largest buffer that it is asked to fill.
type measured struct {
	io.Reader
	most int
}

func (m *measured) Read(b []byte) (int, error) {
	m.most = max(m.most, len(b))
	return m.Reader.Read(b)
}
