package control

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"weir/broker/internal/request/api"
	"weir/controller"
	"weir/internal/report/findings"
)

// Finding is a mistake of a client that the brokers have seen. See docs/reference/findings.md.
type Finding = findings.Finding

// Findings are the findings of all running brokers.
type Findings struct {
	Findings []Finding `json:"findings"`
	// Facts describe the present state. Correct applications have them too.
	Facts []Finding `json:"facts"`
	// Gaps say why findings may be missing.
	Gaps []string `json:"gaps"`
	// Text has a line for each finding, fact and gap, for the output of a failed test.
	Text string `json:"text"`
}

// Findings evaluates the rules of all running brokers.
func (c *Control) Findings(ctx context.Context) (out Findings, err error) {
	c.awaitCoordinators(ctx)
	var report findings.Report
	for range 2 { // the first pass makes the brokers exchange their facts
		report, out.Gaps, err = c.report(ctx)
	}
	if err != nil && len(report.All) > 0 { // a failed test prints Text also after an error
		out.Gaps = append(out.Gaps, "the other brokers: "+err.Error())
	}
	out.Findings, out.Facts = findings.Split(report.All)
	for _, f := range report.All {
		out.Text += f.String() + "\n"
	}
	for _, gap := range out.Gaps {
		out.Text += "findings may be missing from " + gap + "\n"
	}
	return out, err
}

// loadTimeout keeps a coordinator that cannot load its groups from delaying a failed test.
const loadTimeout = time.Second

// awaitCoordinators waits until the brokers have loaded their groups. That takes milliseconds after a start and
// after the first use of any group, so a short test would otherwise end with a gap.
func (c *Control) awaitCoordinators(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, loadTimeout)
	defer cancel()
	// The evaluation reports what is still loading or stopped.
	_ = eachRunning(ctx, c, func(ctx context.Context, s *api.Server) error {
		for _, p := range s.Groups.Partitions() {
			if err := s.Groups.Wait(ctx, p); err != nil {
				return err
			}
		}
		return nil
	})
}

func (c *Control) report(ctx context.Context) (_ findings.Report, gaps []string, err error) {
	var all []Finding
	var img *controller.Image
	gaps = []string{}
	err = eachRunning(ctx, c, func(ctx context.Context, s *api.Server) error {
		found, status := s.Findings(ctx)
		facts, more := s.Observer.Facts()
		all, img = slices.Concat(all, found, facts), s.Image()
		for _, gap := range append(status.Gaps, more...) {
			gaps = append(gaps, fmt.Sprintf("broker %d: %s", s.NodeID, gap))
		}
		return nil
	})
	now := c.now(ctx)
	c.mu.Lock()
	rejected, overflowed := c.rejections.Facts(now)
	c.mu.Unlock()
	if all = append(all, rejected...); overflowed {
		gaps = append(gaps, "the HTTP services: they have rejected more kinds of requests than it can track")
	}
	if v, err := newView(ctx, c); err == nil {
		for _, u := range v.unnoticed("", true) {
			all = append(all, findings.Unnoticed(u.Group, u.Topic, u.Client, now))
		}
	}
	return findings.NewReport(all, func() (names []string) {
		for t := range img.Topics() {
			names = append(names, t.Name)
		}
		slices.Sort(names)
		return names
	}), gaps, err
}

// NoteResponse records the response of an HTTP service in this process, so that its rejections become facts.
func (c *Control) NoteResponse(service string, r *http.Request, status int, message string) {
	now := c.now(r.Context())
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rejections.Note(now, findings.HTTPRequest{Service: service, Method: r.Method, Path: r.URL.Path}, status, message)
}

// explainTimeout adds the findings and facts about a group to the error of a wait, if that has timed
// out. g is the group's last description, or nil.
func (c *Control) explainTimeout(ctx context.Context, err error, name string, g *Group) error {
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	var topics []string
	for i := 0; g != nil && i < len(g.Partitions); i++ {
		topics = append(topics, g.Partitions[i].Topic)
	}
	report, gaps, _ := c.report(ctx) // err already names the brokers that do not run
	all := report.OfGroup(name, topics)
	for _, f := range all[:min(len(all), maxShown)] {
		err = fmt.Errorf("%w\n  %s", err, f)
	}
	if len(all) > maxShown {
		err = fmt.Errorf("%w\n  and %d more findings", err, len(all)-maxShown)
	}
	for _, gap := range gaps {
		err = fmt.Errorf("%w\n  findings may be missing from %s", err, gap)
	}
	return err
}
