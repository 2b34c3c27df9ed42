package client

import (
	"context"
	"fmt"
	"time"

	"weir/internal/report/findings"
)

// These limits bound the cost of DeriveFindings.
const (
	maxDerivedPerBroker  = 200 // groups, and transactions
	maxDerivedPartitions = 20_000
)

// Derivation says how DeriveFindings examines a cluster.
type Derivation struct {
	Topic   string        // only groups and transactions that use this topic, or "" for all
	Timeout time.Duration // of each step
	// Pause is the time between two looks at a group that has a finding. Rebalances and commits pass
	// through states that look like one.
	Pause time.Duration
	Stall time.Duration // after which an open transaction is a finding
}

// DeriveFindings returns the findings that admin requests reveal, for clusters that report none:
// uneven-members, retention-loss and open-transaction. An error says what could not be examined.
func (c *Client) DeriveFindings(ctx context.Context, d Derivation) ([]findings.Finding, error) {
	x := &deriver{c: c, Derivation: d}
	brokers, err := inStep(ctx, c, d.Timeout, c.Brokers)
	if err != nil {
		return nil, err
	}
	all := append(x.groupFindings(ctx, brokers), x.transactionFindings(ctx, brokers)...)
	now := time.Now()
	for i := range all {
		all[i].FirstSeen, all[i].LastSeen = now, now
	}
	return findings.Merge(all), x.gaps
}

// deriver is one run of DeriveFindings. Functions that are passed to inStep or askEach can outlive
// their step, so they must not call gap.
type deriver struct {
	c *Client
	Derivation
	gaps  error
	noted map[string]bool
}

// gap records the first reason why something was not examined.
func (x *deriver) gap(what string, why error) {
	if why == nil || x.noted[what] {
		return
	}
	if x.noted == nil {
		x.noted = map[string]bool{}
	}
	x.noted[what] = true
	x.gaps = joinInLine(x.gaps, fmt.Errorf("%s: %w", what, why))
}

// inStep returns the result of ask, or an error after the timeout. kgo ignores the context until a new
// connection has responded.
func inStep[T any](ctx context.Context, c *Client, timeout time.Duration, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := c.WithTimeout(ctx, timeout)
	defer cancel()
	var value T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = ask(ctx)
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return *new(T), errSilent
	}
}

// limitPerBroker cuts a list to maxDerivedPerBroker, and returns an error if it was longer.
func limitPerBroker[T any](list []T) ([]T, error) {
	if len(list) <= maxDerivedPerBroker {
		return list, nil
	}
	return list[:maxDerivedPerBroker], fmt.Errorf("only %d of %d were examined", maxDerivedPerBroker, len(list))
}
