package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/client/redrive"
	"weir/client/where"
	"weir/protocol/record"
)

const (
	userRedrives   = 2                      // that run at the same time
	listedFailures = 200                    // records that a page lists
	redrivePause   = 500 * time.Millisecond // between two reports
)

type redrivePage struct {
	form
	topicFrame
	Command string
}

// IsPlan reports whether the page shows a dry run and its confirmation, and therefore no fields.
func (p redrivePage) IsPlan() bool { return p.Values.Has("action") }

// Trimmed returns a field as a redrive reads it.
func (p redrivePage) Trimmed(name string) string { return strings.TrimSpace(p.Value(name)) }

// Fields returns the address of the page on which the plan's values can be changed.
func (p redrivePage) Fields() string {
	values := url.Values{}
	for name := range p.Values {
		if name != "action" {
			values.Set(name, p.Value(name))
		}
	}
	return "/topics/" + p.Topic + "/redrive?" + values.Encode()
}

// NotRedriven returns the fields of the list's search that a redrive cannot apply.
func (p *recordsPage) NotRedriven() (labels []string) {
	q := &p.Query
	for _, field := range []struct {
		label string
		isSet bool
	}{
		{"Offset or time", q.Order == "offset" || q.Order == "time"}, {"Until", q.Until != ""},
		{"Partition", q.Partition != ""}, {"Key is", q.Key != ""}, {"Contains", q.Text != ""},
	} {
		if field.isSet {
			labels = append(labels, field.label)
		}
	}
	return labels
}

func (s *Console) showRedrive(k *cluster, r *http.Request) (*page, error) {
	t, err := k.topic(r.Context(), r.PathValue("topic"))
	if err != nil {
		return nil, err
	}
	return &page{Template: "redrive", Title: "Return the dead letters of " + t.Topic, Section: "topics",
		Data: redrivePage{form{Values: r.URL.Query()}, frame(t, "records"), s.shell("topics redrive " + t.Topic)}}, nil
}

// redriveOptions returns what the query of a request asks for. Only action=return writes.
func (c *cluster) redriveOptions(ctx context.Context, r *http.Request) (o redrive.Options, err error) {
	typed := r.URL.Query()
	t, err := c.topic(ctx, r.PathValue("topic"))
	if err != nil {
		return o, err
	}
	filter, err := where.Parse(typed.Get("where"))
	if err != nil {
		return o, invalid("%s", sentence(err.Error()))
	}
	setZone(filter, typed.Get("zone"))
	to := strings.TrimSpace(typed.Get("to"))
	if to != "" {
		if warning := c.internalWriteWarning(ctx, to); warning != "" {
			return o, invalid("%s Choose another destination, or use weir topics redrive.", warning)
		}
	}
	return redrive.Options{Source: t.Topic, To: to, Where: filter,
		DryRun: typed.Get("action") != "return",
		Again:  typed.Get("again") != "", AllowMissingPaths: typed.Get("allow-missing-paths") != "",
		Decompressor: func() func(record.Batch) ([]byte, error) { return newUnpacker(ctx, maxUnpacked).decompress },
		Decode: func(ctx context.Context, r *kgo.Record) (where.Record, error) {
			return filter.Decode(ctx, c.records.codec, r)
		}}, nil
}

// redriveEvents returns dead letters for as long as the browser waits, and reports the progress as
// server-sent events. An interruption is safe: the next run continues after the last transaction.
func (s *Console) redriveEvents(k *cluster, w http.ResponseWriter, r *http.Request) error {
	if !s.redriven.take(k.caller.User) {
		return &failure{http.StatusServiceUnavailable, "Too many redrives are in progress. Try again later."}
	}
	defer s.redriven.release(k.caller.User)
	allowed := k.mayRead(r)
	ctx, stop := s.watch(k, w, r, allowed)
	defer stop()
	options, err := k.redriveOptions(ctx, r)
	if err == nil {
		err = allowed(ctx)
	}
	if err != nil {
		return err
	}
	out := beginEvents(w, "redrive")
	report := &redriveReport{Topic: options.Source, DryRun: options.DryRun}
	done := make(chan struct{})
	var sending sync.WaitGroup
	sending.Go(func() {
		for isLast := false; !isLast; {
			select {
			case <-done:
				isLast = true
			case <-time.After(redrivePause):
			}
			out.send(report.draw(s.linker)) // if the browser has gone, ctx ends
		}
	})
	defer sending.Wait()
	defer close(done)
	report.run(ctx, k.Client, options)
	return nil
}

// redriveReport is the state of a redrive.
type redriveReport struct {
	Topic  string
	DryRun bool

	lock sync.Mutex // for what follows
	redrive.Result
	Failures []redrive.Failure // the first ones
	Ended    bool
	Problem  string

	isUncertain bool // Problem is redrive.ErrUncertain
}

func (p *redriveReport) run(ctx context.Context, c *client.Client, o redrive.Options) {
	o.Progress = func(result redrive.Result) {
		p.lock.Lock()
		defer p.lock.Unlock()
		p.Result = result
		p.Returned = maps.Clone(result.Returned)
	}
	o.Failed = func(f redrive.Failure) {
		p.lock.Lock()
		defer p.lock.Unlock()
		if len(p.Failures) < listedFailures {
			p.Failures = append(p.Failures, f)
		}
	}
	result, err := redrive.Run(ctx, c, o)
	p.lock.Lock()
	defer p.lock.Unlock()
	p.Result, p.Ended = result, true
	if err != nil {
		p.Problem = sentence(cmp.Or(revocation(ctx), err).Error())
	}
	switch {
	case errors.Is(err, redrive.ErrUncertain):
		p.isUncertain = true
		p.Problem += " To send all selected records, even for a second time, choose “Repeat returned records”."
	case errors.Is(err, redrive.ErrMissingPath):
		p.Problem += " Correct the path, or choose “Allow paths that no record has”."
	}
}

// redriveNews is an event of a redrive.
type redriveNews struct {
	HTML  string
	Ended bool
	Ready bool // a dry run is complete and has found records to return, or has found progress to convert
}

func (p *redriveReport) draw(linker *strings.Replacer) redriveNews {
	p.lock.Lock()
	defer p.lock.Unlock()
	var out strings.Builder
	if err := templates()["redrive"].ExecuteTemplate(&out, "report", p); err != nil {
		return redriveNews{} // the page says that the result is unknown
	}
	hasWork := p.Problem == "" && len(p.Returned) > 0 || p.Converts && (p.Problem == "" || p.isUncertain)
	news := redriveNews{out.String(), p.Ended, p.Ended && p.DryRun && hasWork}
	if linker != nil {
		news.HTML = linker.Replace(news.HTML)
	}
	return news
}
