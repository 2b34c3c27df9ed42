package otel

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"weir/internal/text/weburl"
)

// If the collector cannot accept a message now, the message is sent again a few times. Each pause
// is twice as long as the previous one. In the meantime, new spans wait in the queue.
const (
	maxAttempts = 5
	firstPause  = time.Second
	maxPause    = 30 * time.Second // even if the collector asks for a longer pause
	maxResponse = 64 << 10
)

func (e *Exporter) newClient() *http.Client {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = e.tls
	return &http.Client{
		Transport: t,
		Timeout:   e.timeout,
		// a redirect must not send headers, such as an API key, to another server
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// retriableError is the error of a message that may be sent again.
type retriableError struct {
	error
	pause time.Duration // the pause that the collector asks for, or 0
}

// sendWithRetries sends a message, and counts its spans.
func (e *Exporter) sendWithRetries(ctx context.Context, client *http.Client, spans []*Span) {
	body, err := e.encodeSpans(spans)
	refused := int64(0)
	for pause, n := e.retryPause, 1; err == nil; pause, n = 2*pause, n+1 {
		refused, err = e.sendOnce(ctx, client, body)
		again, ok := errors.AsType[*retriableError](err)
		if !ok {
			break
		}
		e.logChange(err)
		if n == maxAttempts || e.stopping.Err() != nil {
			break
		}
		select {
		case <-time.After(min(max(pause, again.pause), maxPause)):
			err = nil
		case <-e.stopping.Done(): // the last attempt
			err = nil
		}
	}
	e.logChange(err)
	if err != nil {
		refused = int64(len(spans))
	}
	refused = min(refused, int64(len(spans)))
	e.dropped.Add(refused)
	e.exported.Add(int64(len(spans)) - refused)
}

// logChange logs when the collector stops accepting spans, and when it accepts them again.
func (e *Exporter) logChange(err error) {
	switch {
	case err != nil && !e.failing:
		reason := err.Error()
		if e.url.Port() == "4317" {
			reason += " (collectors usually have port 4317 for gRPC, and 4318 for HTTP)"
		}
		e.log.Warn("cannot export spans to the OpenTelemetry collector", "url", weburl.Redact(e.url.String()),
			"error", reason)
	case err == nil && e.failing:
		e.log.Info("the OpenTelemetry collector accepts spans again", "url", weburl.Redact(e.url.String()))
	}
	e.failing = err != nil
}

// sendOnce sends a message once. It returns the number of spans that the collector has refused.
func (e *Exporter) sendOnce(
	ctx context.Context, client *http.Client, body []byte,
) (refused int64, err error) {
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, e.url.String(), bytes.NewReader(body))
	if err != nil {
		return 0, err
	}
	q.Header = e.headers.Clone()
	q.Header.Set("Content-Type", "application/x-protobuf")
	if e.gzip {
		q.Header.Set("Content-Encoding", "gzip")
	}
	resp, err := client.Do(q)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err // without the address, which is already in the log line
		}
		return 0, &retriableError{err, 0}
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if resp.StatusCode/100 != 2 {
		err = fmt.Errorf("it responded with status %s", resp.Status)
		if slices.Contains([]int{http.StatusTooManyRequests, http.StatusBadGateway,
			http.StatusServiceUnavailable, http.StatusGatewayTimeout}, resp.StatusCode) {
			seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
			err = &retriableError{err, time.Duration(min(max(seconds, 0), 3600)) * time.Second}
		}
		return 0, err
	}
	if err != nil {
		return 0, nil // the collector has the spans, and only its response is incomplete
	}
	refused, reason := parseRefusal(answer)
	if refused > 0 {
		e.log.Debug("the OpenTelemetry collector rejected spans", "spans", refused,
			"reason", Text(reason))
	}
	return refused, nil
}

// parseRefusal reads the number of refused spans, and the reason, from the field partial_success of
// an ExportTraceServiceResponse. It does not use the official type, which would link gRPC into the
// program.
func parseRefusal(answer []byte) (spans int64, reason []byte) {
	forEachField := func(b []byte, each func(n protowire.Number, value uint64, text []byte)) {
		for len(b) > 0 {
			n, kind, size := protowire.ConsumeTag(b)
			if size < 0 {
				return
			}
			b = b[size:]
			var value uint64
			var text []byte
			switch kind {
			case protowire.VarintType:
				value, size = protowire.ConsumeVarint(b)
			case protowire.BytesType:
				text, size = protowire.ConsumeBytes(b)
			default:
				size = protowire.ConsumeFieldValue(n, kind, b)
			}
			if size < 0 {
				return
			}
			each(n, value, text)
			b = b[size:]
		}
	}
	forEachField(answer, func(n protowire.Number, _ uint64, partial []byte) {
		if n != 1 {
			return
		}
		forEachField(partial, func(n protowire.Number, value uint64, text []byte) {
			switch n {
			case 1:
				spans = max(0, int64(value))
			case 2:
				reason = text
			}
		})
	})
	return spans, reason
}

func compress(b []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = w.Write(b) // a buffer takes everything
	_ = w.Close()
	return out.Bytes()
}
