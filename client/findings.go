package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/protocol"
)

// ErrNoFindings means that the brokers have no findings: they are Apache Kafka, an earlier Weir, or
// do not offer both requests, as when they emulate a release before 3.8.
var ErrNoFindings = errors.New("the cluster does not report findings")

// brokerFindings is the response of one broker.
type brokerFindings struct {
	broker                   int32
	list                     []findings.Finding
	responded, isUnsupported bool
	status                   *findings.Status // nil if the broker does not know findings
}

// Findings returns the findings of all brokers about resources that the user may describe, with warnings
// first. An error other than ErrNoFindings names the brokers whose findings may be missing.
func (c *Client) Findings(ctx context.Context) (all []findings.Finding, err error) {
	return c.findings(ctx, false)
}

// FindingsAndFacts is Findings with the facts about the present state, which are not mistakes.
func (c *Client) FindingsAndFacts(ctx context.Context) (findings.Report, error) {
	all, err := c.findings(ctx, true)
	report := findings.NewReport(all, func() []string {
		topics, failure := inStep(ctx, c, detailTimeout, func(ctx context.Context) (kadm.TopicDetails, error) {
			return kadm.NewClient(c.Client).ListTopics(ctx)
		})
		if failure != nil {
			err = joinInLine(err, fmt.Errorf("similar topics: %w", failure))
		}
		return topics.Names()
	})
	return report, err
}

func (c *Client) findings(ctx context.Context, withFacts bool) (all []findings.Finding, err error) {
	limited, cancel := c.WithTimeout(ctx, detailTimeout)
	defer cancel()
	brokers, err := firstResult(limited, func() ([]Node, error) { return c.Brokers(limited) })
	if err != nil {
		return nil, err
	}
	timeout := detailTimeout
	if deadline, ok := ctx.Deadline(); ok { // a silent broker must leave time for the second request
		timeout = min(timeout, time.Until(deadline)*3/4)
	}
	first, err := c.askForFindings(ctx, timeout, brokers, func() kmsg.Request {
		q := findings.NewGroupsRequest()
		if withFacts {
			findings.AskForFacts(&q.UnknownTags)
		}
		return q
	})
	var able []Node
	var unable error
	gaps := map[int32][]string{} // each request has its own evaluation
	for i, r := range first {
		if all = append(all, r.list...); r.status != nil {
			able, gaps[r.broker] = append(able, brokers[i]), r.status.Gaps
		} else if r.responded {
			unable = joinInLine(unable, fmt.Errorf("broker %d: it does not report findings", r.broker))
		}
	}
	if len(able) == 0 && unable != nil {
		return nil, ErrNoFindings
	}
	if len(able) > 0 {
		err = joinInLine(err, c.offlineBrokers(ctx, able[0]))
	}
	second, failure := c.askForFindings(ctx, detailTimeout, able, func() kmsg.Request {
		q := findings.NewTopicsRequest()
		if withFacts {
			findings.AskForFacts(&q.UnknownTags)
		}
		return q
	})
	if slices.ContainsFunc(second, func(r brokerFindings) bool { return r.isUnsupported }) {
		return nil, ErrNoFindings
	}
	err = joinInLine(joinInLine(err, unable), failure)
	for _, r := range second {
		if r.status != nil {
			r.status.Gaps = slices.Compact(slices.Sorted(slices.Values(append(r.status.Gaps, gaps[r.broker]...))))
		}
		if all = append(all, r.list...); r.responded && r.status == nil {
			err = joinInLine(err, fmt.Errorf("broker %d: it does not report findings about topics", r.broker))
		} else if r.responded && len(r.status.Gaps) > 0 {
			err = joinInLine(err, fmt.Errorf("broker %d: %s", r.broker, strings.Join(r.status.Gaps, ", ")))
		}
	}
	return findings.Merge(all), err
}

func (c *Client) askForFindings(
	ctx context.Context, timeout time.Duration, brokers []Node, request func() kmsg.Request,
) ([]brokerFindings, error) {
	return askInStep(ctx, c, timeout, brokers, func(ctx context.Context, id int32) (r brokerFindings, err error) {
		resp, err := c.Broker(int(id)).RetriableRequest(ctx, request())
		if err != nil {
			r.isUnsupported = Is(permanent(err), protocol.UnsupportedVersion)
			return r, err
		}
		r.list, r.status, err = findings.Attached(resp)
		r.broker, r.responded = id, err == nil
		return r, err
	})
}
