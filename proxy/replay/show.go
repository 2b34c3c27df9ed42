package replay

import (
	"encoding/binary"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
	"weir/proxy/recording"
)

// Show prints a recording, one line for each record.
func Show(from *recording.Reader, to io.Writer) error {
	if _, err := fmt.Fprintln(to, "began", from.Began.UTC().Format(time.RFC3339Nano)); err != nil {
		return err
	}
	p := printer{requests: map[requestID]kmsg.Request{}}
	for {
		r, err := from.Next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(to, "%.6f %d %s\n", r.At.Seconds(), r.Conn, p.formatRecord(r))
		if err != nil {
			return err
		}
	}
}

// printer formats records. To decode a response it needs the request.
type printer struct{ requests map[requestID]kmsg.Request }

// requestID is a connection and a correlation id.
type requestID struct {
	conn        uint32
	correlation int32
}

// missingParts says why the frame of a record is not whole.
var missingParts = map[recording.Part]string{
	recording.Secret: "has credentials",
	recording.NoRoom: "was omitted, the recorder was out of memory",
}

func (p *printer) formatRecord(r *recording.Record) string {
	switch r.Kind {
	case recording.Opened:
		return fmt.Sprintf("opened by %s to broker %d %s", r.Remote, r.Broker, r.Cluster)
	case recording.Closed:
		return "closed"
	case recording.Lost:
		return fmt.Sprintf("%d records are missing here", r.Count)
	case recording.Request:
		return p.formatRequest(r)
	}
	return p.formatResponse(r)
}

func (p *printer) formatRequest(r *recording.Record) string {
	if len(r.Frame) < 8 {
		return fmt.Sprintf("> request of %d bytes", r.Size)
	}
	key := int16(binary.BigEndian.Uint16(r.Frame))
	version := int16(binary.BigEndian.Uint16(r.Frame[2:]))
	correlation := int32(binary.BigEndian.Uint32(r.Frame[4:]))
	api, known := protocol.Lookup(key)
	head := fmt.Sprintf("> %d %s v%d", correlation, api.Name, version)
	missing := missingParts[r.Part]
	if missing != "" || !known || version > api.Max {
		return fmt.Sprintf("%s (key %d), %d bytes %s", head, key, r.Size, missing)
	}
	h, body, err := protocol.ParseHeader(r.Frame)
	if err != nil {
		return head + ": " + err.Error()
	}
	req := protocol.NewRequest(h)
	if err := protocol.Decode(req, body, nil); err != nil {
		return head + ": " + err.Error()
	}
	if produce, ok := req.(*kmsg.ProduceRequest); !ok || produce.Acks != 0 {
		p.requests[requestID{r.Conn, correlation}] = req
	}
	return head + " " + formatValue(reflect.ValueOf(req))
}

func (p *printer) formatResponse(r *recording.Record) string {
	if len(r.Frame) < 4 {
		return fmt.Sprintf("< response of %d bytes", r.Size)
	}
	correlation := int32(binary.BigEndian.Uint32(r.Frame))
	id := requestID{r.Conn, correlation}
	req := p.requests[id]
	delete(p.requests, id)
	missing := missingParts[r.Part]
	if missing != "" || req == nil {
		return fmt.Sprintf("< %d, %d bytes %s", correlation, r.Size, missing)
	}
	api, _ := protocol.Lookup(req.Key())
	resp, err := decodeResponse(req, r.Frame)
	if err != nil {
		return fmt.Sprintf("< %d %s: %v", correlation, api.Name, err)
	}
	return fmt.Sprintf("< %d %s %s", correlation, api.Name, formatValue(reflect.ValueOf(resp)))
}

// Print writes a report of the result.
func (r *Result) Print(to io.Writer) {
	fmt.Fprintf(to, "%d requests sent, %d skipped, %d responses compared, %d missing; records of %d "+
		"offsets compared\n", r.Requests, r.Skipped, r.Compared, r.Unanswered, r.Offsets)
	if r.Lost > 0 {
		fmt.Fprintf(to, "the recording has gaps: %d requests, responses or connections are missing, "+
			"which can explain differences\n", r.Lost)
	}
	for _, d := range r.Differences {
		fmt.Fprintf(to, "%s %s: %s, now %s: %d times, first on %s\n",
			d.Key, d.Field, d.Was, d.Now, d.Times, d.Sample)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Ignored)) {
		fmt.Fprintf(to, "ignored %s: %d times: %s\n", name, r.Ignored[name], Rules[name])
	}
}
